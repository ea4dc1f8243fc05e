package redsyncpool_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of the migration in docs/migrating.md, with replicas of both libraries on the
// same nodes.

// onEachKind runs the test on embedded nodes, and on redis-server if it is installed.
func onEachKind(t *testing.T, test func(*testing.T, []string)) {
	t.Run("nodes=embedded", func(t *testing.T) {
		t.Parallel()
		test(t, embedded.ForTest(t, 5).Addrs())
	})
	t.Run("nodes=redis-server", func(t *testing.T) {
		t.Parallel()
		test(t, redisproc.ForTest(t, 5).Addrs())
	})
}

// expiry is the TTL of both libraries. It outlasts any stall of a busy machine.
const expiry = 2 * time.Minute

// idleTime separates a replica's turns and tries. redsync has no queue, so without it one replica
// could starve the others.
const idleTime = 50 * time.Millisecond

// A replica is one process of the service. It can run the old or the new program.
type replica struct {
	ours  *redlock.Client
	other *redsync.Redsync
}

// startReplica returns a replica that uses both libraries over its own go-redis clients, like the
// program in the middle of the migration.
func startReplica(t *testing.T, addrs []string) replica {
	t.Helper()
	clients := clientsOf(t, addrs)
	ours, err := redlock.New(redlock.Config{
		Redis: universal(clients), TTL: expiry,
		NodeTimeout: expiry / 4,
		Logger:      slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := ours.Close(); err != nil {
			t.Error(err)
		}
	})
	return replica{ours: ours, other: redsync.New(poolsOf(t, clients...)...)}
}

// twoReplicas returns two replicas whose nodes are admitted.
func twoReplicas(t *testing.T, addrs []string) (a, b replica) {
	t.Helper()
	a, b = startReplica(t, addrs), startReplica(t, addrs)
	admit(t, a.ours)
	return a, b
}

// admit lets the nodes vote. It retries if a node answers late, which is safe because Admit is
// idempotent.
func admit(t *testing.T, c *redlock.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for {
		err := c.Admit(ctx)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatal(err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// A resource is what the lock protects. It counts overlapping uses.
type resource struct {
	inside   atomic.Int32
	overlaps atomic.Int32
}

func (r *resource) use() {
	if r.inside.Add(1) > 1 {
		r.overlaps.Add(1)
	}
	// Stay long enough to overlap with a second holder.
	<-time.After(time.Duration(rand.IntN(2000)) * time.Microsecond)
	r.inside.Add(-1)
}

// oldProgram uses the resource under redsync's lock. Each try has a new mutex. redsync's own
// retries share one value, so the late release of a failed try could delete the key of the next.
func (p replica) oldProgram(ctx context.Context, name string, turns int, use func()) error {
	for done := 0; done < turns; {
		m := p.other.NewMutex(name, redsync.WithExpiry(expiry), redsync.WithTries(1),
			redsync.WithTimeoutFactor(0.25))
		err := m.LockContext(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("after %d of %d turns of redsync: %w", done, turns, ctx.Err())
		}
		if err != nil {
			time.Sleep(idleTime)
			continue
		}
		use()
		if ok, err := m.UnlockContext(ctx); !ok {
			return fmt.Errorf("redsync: unlock: %w", err)
		}
		done++
	}
	return nil
}

// newProgram uses the resource under redlock's lock.
func (p replica) newProgram(ctx context.Context, name string, turns int, use func()) error {
	for range turns {
		err := p.ours.Do(ctx, name, func(context.Context, *redlock.Lock) error { use(); return nil })
		if err != nil {
			return err
		}
	}
	return nil
}

func TestReplicasOfBothLibrariesExcludeEachOther(t *testing.T) {
	t.Parallel()
	onEachKind(t, func(t *testing.T, addrs []string) {
		turns := long.Size(100, 15) // by each of two replicas of each library
		a, b := twoReplicas(t, addrs)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var shared resource
		var replicas sync.WaitGroup
		for _, p := range []replica{a, b} {
			for _, program := range []func(context.Context, string, int, func()) error{
				p.oldProgram, p.newProgram,
			} {
				replicas.Go(func() {
					if err := program(ctx, "invoices", turns, shared.use); err != nil {
						t.Error(err)
					}
				})
			}
		}
		replicas.Wait()
		if n := shared.overlaps.Load(); n > 0 {
			t.Errorf("%d overlapping uses, want none", n)
		}
	})
}

// Each library sees the other's lock, and cannot release it.
func TestEachSeesTheOthersLock(t *testing.T) {
	t.Parallel()
	onEachKind(t, func(t *testing.T, addrs []string) {
		a, b := twoReplicas(t, addrs)
		m := b.other.NewMutex("k", redsync.WithTries(1), redsync.WithExpiry(time.Minute))
		if err := m.Lock(); err != nil {
			t.Fatal(err)
		}
		_, err := a.ours.TryLock(t.Context(), "k")
		round, _ := errors.AsType[*redlock.RoundError](err)
		if !errors.Is(err, redlock.ErrHeld) || round.Holder != m.Value() {
			t.Errorf("redlock says %v, want ErrHeld", err)
		}
		if ok, err := m.Extend(); !ok {
			t.Errorf("redsync: extend: %v", err)
		}
		if ok, err := m.Unlock(); !ok {
			t.Errorf("redsync: unlock: %v", err)
		}
		l, err := a.ours.Lock(t.Context(), "k")
		if err != nil {
			t.Fatal(err)
		}
		var taken *redsync.ErrTaken
		if err := m.Lock(); !errors.As(err, &taken) {
			t.Errorf("redsync says %v, want ErrTaken", err)
		}
		if ok, _ := m.Unlock(); ok {
			t.Error("redsync says it freed what it does not hold")
		}
		if err := errors.Join(l.Extend(t.Context()), l.Unlock(t.Context())); err != nil {
			t.Error(err)
		}
	})
}
