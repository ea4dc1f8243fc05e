package schedule

import (
	"context"
	"time"
)

// A Checkpoint says how far a job with WithExactlyOnce has got. Its times are whole milliseconds.
type Checkpoint struct {
	Done time.Time // no tick up to this time runs again
	Next time.Time // ticks from this time on are owed; in the year 9000 if no tick is left
}

// A CheckpointStore keeps one [Checkpoint] for each job, in the database that the jobs write to.
// Package sqlcheckpoint implements it. Names that differ in any byte are different jobs. The
// methods are called concurrently, also by several replicas, and must return when ctx ends.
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
	// from to. If another transaction has locked the checkpoint, it should fail at once.
	Advance(
		ctx context.Context, job string, from, to Checkpoint, work func(context.Context) error,
	) error
}
