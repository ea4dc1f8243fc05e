package redsyncpool_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// The steps of docs/migrating.md, one after the other.

// A worker is a replica that takes the lock in a loop until it is replaced.
type worker struct {
	turns atomic.Int64
	ended atomic.Bool
	wg    sync.WaitGroup
}

// startWorker runs a program in a loop.
func startWorker(
	t *testing.T, program func(context.Context, string, int, func()) error, use func(),
) *worker {
	w := &worker{}
	ctx := context.WithoutCancel(t.Context()) // a turn is never interrupted
	w.wg.Go(func() {
		for !w.ended.Load() && !t.Failed() {
			if err := program(ctx, "invoices", 1, use); err != nil {
				t.Error(err)
			}
			w.turns.Add(1)
			time.Sleep(idleTime)
		}
	})
	t.Cleanup(w.stop)
	return w
}

// stop ends the worker after its current turn, as a deploy does.
func (w *worker) stop() {
	w.ended.Store(true)
	w.wg.Wait()
}

// wantProgress waits until each worker has taken a few more turns.
func wantProgress(t *testing.T, workers []*worker) {
	t.Helper()
	const turns = 5
	began := time.Now()
	defer func() { t.Logf("%d turns each: %v", turns, time.Since(began).Round(time.Millisecond)) }()
	for i, w := range workers {
		until := w.turns.Load() + turns
		for end := time.Now().Add(time.Minute); w.turns.Load() < until; {
			if time.Now().After(end) || t.Failed() {
				t.Fatalf("replica %d has not taken %d more turns", i, turns)
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
}

// The nodes are new to redlock, and are under constant load from redsync. The first new replica
// waits for their votes while the old replicas keep working. It is rolled back, and then all
// replicas are replaced. There must never be two holders.
func TestARollingMigration(t *testing.T) {
	t.Parallel()
	addrs := redisproc.ForTest(t, 5).Addrs()
	var shared resource
	old := func() *worker { // the original program, without redsyncpool
		var pools []redis.Pool
		for _, client := range clientsOf(t, addrs) {
			pools = append(pools, goredis.NewPool(client))
		}
		p := replica{other: redsync.New(pools...)}
		return startWorker(t, p.oldProgram, shared.use)
	}
	replicas := []*worker{old(), old(), old()}
	wantProgress(t, replicas)

	replicas[0].stop()
	p := startReplica(t, addrs)
	met := time.Now()
	_, err := p.ours.TryLock(t.Context(), "unused")
	if !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("at first TryLock says %v, want ErrNoQuorum", err)
	}
	replicas[0] = startWorker(t, p.newProgram, shared.use)
	wantProgress(t, replicas[1:])
	if turns := replicas[0].turns.Load(); time.Since(met) < expiry && turns > 0 {
		t.Errorf("%d turns of redlock within the quarantine of %v", turns, expiry)
	}
	admit(t, p.ours)
	wantProgress(t, replicas)

	replicas[0].stop() // roll back
	replicas[0] = old()
	wantProgress(t, replicas)

	for i := range replicas {
		replicas[i].stop()
		replicas[i] = startWorker(t, startReplica(t, addrs).newProgram, shared.use)
		wantProgress(t, replicas)
	}
	if n := shared.overlaps.Load(); n > 0 {
		t.Errorf("%d overlapping uses, want none", n)
	}
}
