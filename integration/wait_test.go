package integration

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of waiting for a held lock, and of being woken.

const longTTL = 30 * time.Second // longer than any waiter may wait

// startWaiter lets c wait for the lock. The result arrives when c has the lock or gives up.
func (f *fixture) startWaiter(
	ctx context.Context, c *redlock.Client, name string,
) <-chan waitResult {
	f.Helper()
	got := make(chan waitResult, 1)
	go func() {
		l, err := c.Lock(ctx, name)
		got <- waitResult{lock: l, err: err, at: time.Now()}
	}()
	f.waitFor(10*time.Second, "the client is waiting", func() bool {
		status, err := c.Inspect(f.Context(), name)
		return err == nil && status.Waiters > 0
	})
	return got
}

type waitResult struct {
	lock *redlock.Lock
	err  error
	at   time.Time
}

// miintto/redis-lock-py #3; redisson/redisson 5070: a lock was released after a waiter's attempt was
// refused and before it had subscribed, so the waiter slept until its timeout.
func TestAWaiterIsWokenByTheRelease(t *testing.T) {
	t.Parallel()
	drop := func(n *Node) error { return n.Drop() }
	slow := func(n *Node) error { return n.Slow(200*time.Millisecond, 0) }
	for name, fault := range map[string]func(f *fixture){
		"subscriptions end": func(f *fixture) { each(f, 5, f.Nodes, drop) },
		"two nodes dead":    func(f *fixture) { each(f, 2, f.Nodes, (*Node).Kill) },
		"two nodes frozen":  func(f *fixture) { each(f, 2, f.Nodes, (*Node).Pause) },
		"two nodes restarted": func(f *fixture) {
			each(f, 2, f.Nodes, (*Node).Kill)
			each(f, 2, f.Nodes, (*Node).Start)
		},
		"subscribers are cut":  func(f *fixture) { f.sendToNodes(5, "CLIENT", "KILL", "TYPE", "pubsub") },
		"two nodes are slower": func(f *fixture) { each(f, 2, f.Nodes, slow) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 5)
			cfg := redlock.Config{TTL: longTTL, NodeTimeout: time.Second}
			a, b := f.admittedClient(cfg), f.newClient(cfg)
			l := f.mustTryLock(a, "k")
			got := f.startWaiter(t.Context(), b, "k")
			// A waiter also retries on a timer, after 1, 3, 7 and 15 s, or up to a quarter sooner. So
			// between 7 and 11 s, only a release can wake it.
			if f.eventually(7200*time.Millisecond, func() bool { return len(got) > 0 }) {
				t.Fatalf("Lock returned before the release: %+v", <-got)
			}
			fault(f)
			freed := time.Now()
			f.unlock(l)
			result := <-got
			f.must(result.err)
			took := result.at.Sub(freed)
			t.Logf("woken after %v", took.Round(time.Millisecond))
			// A woken waiter can overtake the release on one node. It then needs the frozen nodes,
			// and its try may wait for two timeouts.
			if took > 2*cfg.NodeTimeout+1500*time.Millisecond {
				t.Errorf("the waiter got the lock %v after the release: only its timer woke it",
					took)
			}
			f.unlock(result.lock)
		})
	}
}

// All nodes are down for a while, and the waiter keeps waiting.
func TestAWaiterOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	l := f.mustTryLock(a, "k")
	got := f.startWaiter(t.Context(), b, "k")
	each(f, 3, f.Nodes, (*Node).Kill)
	f.wantLostWithin(ttl+time.Second, l)
	each(f, 3, f.Nodes, (*Node).StartEmpty)
	select {
	case result := <-got:
		f.must(result.err)
		if result.lock.Token() <= l.Token() {
			t.Errorf("token %d is not above the previous token %d", result.lock.Token(), l.Token())
		}
		f.unlock(result.lock)
	case <-time.After(8 * ttl):
		t.Fatal("the waiter did not get the lock")
	}
}
