package integration

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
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
	cut := func(n *Node) error { return n.Cut() }
	slow := func(n *Node) error { return n.Slow(200*time.Millisecond, 0) }
	for name, fault := range map[string]func(f *fixture){
		"no fault":            func(*fixture) {},
		"subscriptions end":   func(f *fixture) { each(f, 5, f.Nodes, drop) },
		"two nodes dead":      func(f *fixture) { each(f, 2, f.Nodes, (*Node).Kill) },
		"two nodes frozen":    func(f *fixture) { each(f, 2, f.Nodes, (*Node).Pause) },
		"three subscriptions": func(f *fixture) { each(f, 3, f.Nodes, drop) },
		"two nodes restarted": func(f *fixture) {
			each(f, 2, f.Nodes, (*Node).Kill)
			each(f, 2, f.Nodes, (*Node).Start)
		},
		"subscribers are cut":  func(f *fixture) { f.sendToNodes(5, "CLIENT", "KILL", "TYPE", "pubsub") },
		"two nodes are cut":    func(f *fixture) { each(f, 2, f.Nodes, cut) },
		"two nodes are slower": func(f *fixture) { each(f, 2, f.Nodes, slow) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 5)
			cfg := redlock.Config{TTL: longTTL, NodeTimeout: time.Second}
			a, b := f.admittedClient(cfg), f.newClient(cfg)
			l := f.mustTryLock(a, "k")
			got := f.startWaiter(t.Context(), b, "k")
			// A waiter also retries on a timer, after 1, 3 and 7 s. Between 3 and 7 s, only a
			// release can wake it.
			if f.eventually(3200*time.Millisecond, func() bool { return len(got) > 0 }) {
				t.Fatalf("Lock returned before the release: %+v", <-got)
			}
			fault(f)
			freed := time.Now()
			f.unlock(l)
			result := <-got
			f.must(result.err)
			took := result.at.Sub(freed)
			t.Logf("woken after %v", took.Round(time.Millisecond))
			if took > 2*time.Second {
				t.Errorf("the waiter got the lock %v after the release: only its timer woke it",
					took)
			}
			f.unlock(result.lock)
		})
	}
}

// redis/rueidis #602, #457; redisson/redisson 2575: waiters used a whole processor, and subscriptions
// stayed.
func TestManyWaitersAreServedAndUnsubscribe(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	cfg := redlock.Config{TTL: longTTL, NodeTimeout: 3 * time.Second}
	a, b, c := f.admittedClient(cfg), f.newClient(cfg), f.newClient(cfg)
	l := f.mustTryLock(a, "k")
	const clients, waitersPerClient = 3, 25
	var served atomic.Int32
	var inside criticalSection
	var waiters sync.WaitGroup
	for _, client := range []*redlock.Client{b, c} {
		for range waitersPerClient {
			waiters.Go(func() {
				err := client.Do(t.Context(), "k",
					func(ctx context.Context, l *redlock.Lock) error {
						inside.use(ctx, t, l)
						served.Add(1)
						return nil
					})
				if err != nil {
					t.Error(err)
				}
			})
		}
		f.waitFor(20*time.Second, "all wait", func() bool {
			status, err := client.Inspect(t.Context(), "k")
			return err == nil && status.Waiters == waitersPerClient
		})
	}
	f.sendToNodes(5, "CONFIG", "RESETSTAT")
	const watched = 3 * time.Second
	time.Sleep(watched) // the commands during this time are counted
	for i, n := range f.Nodes {
		if calls := f.scriptCalls(n); calls > 2*int(watched.Seconds())*10 {
			t.Errorf("node %d was asked %d times in %v by two waiting clients", i, calls, watched)
		}
	}
	f.unlock(l)
	waiters.Wait()
	if n := served.Load(); n != 2*waitersPerClient {
		t.Errorf("%d were served, want %d", n, 2*waitersPerClient)
	}
	f.waitFor(15*time.Second, "each client has only its health-check subscription", func() bool {
		for _, n := range f.Nodes {
			channels, err := n.Do(t.Context(), "PUBSUB", "CHANNELS", "ql:free:*")
			f.must(err)
			if list, _ := channels.([]any); len(list) > clients {
				return false
			}
		}
		return true
	})
}

// scriptCalls returns how many scripts a node was asked to run.
func (f *fixture) scriptCalls(n *Node) (calls int) {
	f.Helper()
	info, err := n.Do(f.Context(), "INFO", "commandstats")
	f.must(err)
	for line := range strings.Lines(info.(string)) {
		if rest, ok := strings.CutPrefix(line, "cmdstat_evalsha:calls="); ok {
			fmt.Sscanf(rest, "%d", &calls)
		}
	}
	return calls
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
