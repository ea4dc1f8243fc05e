package schedule

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/database/once"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

// A Checkpoint says how far a job with [WithExactlyOnce] has got. Its times are whole milliseconds.
type Checkpoint struct {
	Done time.Time // no tick up to this time runs again
	Next time.Time // ticks from this time on are owed; in the year 9000 if no tick is left
}

// A CheckpointStore keeps one [Checkpoint] for each job, in the database that the jobs write to.
// Package sqlcheckpoint implements it. Names that differ in any byte are different jobs. The
// methods are called concurrently, also by several replicas, and must return when ctx ends.
//
// A store with few connections should also have the method MaxTransactions() int, which New calls
// once. If the result is positive, the replica starts no more ticks than that at a time.
type CheckpointStore interface {
	// Load returns the committed checkpoints of the jobs in initial, which are at most 500. For a
	// job without a checkpoint, it first stores the given one, unless a concurrent call stores
	// another. It should not wait for the open transaction of an Advance. The job "" records when
	// the store was first used.
	Load(ctx context.Context, initial map[string]Checkpoint) (map[string]Checkpoint, error)

	// Advance replaces a job's checkpoint and then calls work, in one transaction that it passes to
	// work in the context. It commits if work returns nil. If work fails or panics, it rolls back,
	// and passes on the error or the panic. It returns nil only after a commit.
	//
	// It fails without calling work unless the stored checkpoint equals from, which always differs
	// from to. If another transaction has locked the checkpoint, it should fail within about a
	// second. ctx is canceled if work has not been called after 10 s.
	Advance(
		ctx context.Context, job string, from, to Checkpoint, work func(context.Context) error,
	) error
}

// A storeAdapter implements once.Store.
type storeAdapter struct{ store CheckpointStore }

func (a storeAdapter) Load(
	ctx context.Context, initial map[string]once.Checkpoint,
) (map[string]once.Checkpoint, error) {
	found, err := a.store.Load(ctx, convertCheckpoints[Checkpoint](initial))
	return convertCheckpoints[once.Checkpoint](found), runs.SafeError(err)
}

func (a storeAdapter) Advance(
	ctx context.Context, job string, from, to once.Checkpoint, work func(context.Context) error,
) error {
	return runs.SafeError(a.store.Advance(ctx, job, Checkpoint(from), Checkpoint(to), work))
}

func (a storeAdapter) MaxTransactions() int {
	if limited, ok := a.store.(interface{ MaxTransactions() int }); ok {
		return limited.MaxTransactions()
	}
	return 0
}

func convertCheckpoints[To, From Checkpoint | once.Checkpoint](from map[string]From) map[string]To {
	to := make(map[string]To, len(from))
	for job, c := range from {
		to[job] = To(c)
	}
	return to
}
