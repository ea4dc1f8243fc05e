package integration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with go-redis clients that the user supplies, and with many concurrent callers.

func TestUserSuppliedClientOptions(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*redis.Options){
		"defaults": func(*redis.Options) {},
		"one connection, no retries, old protocol": func(o *redis.Options) {
			o.PoolSize, o.MaxRetries, o.Protocol = 1, -1, 2
		},
		"many retries, long timeouts": func(o *redis.Options) {
			o.MaxRetries, o.ReadTimeout, o.WriteTimeout = 10, time.Minute, time.Minute
		},
		"client name, database, context timeouts": func(o *redis.Options) {
			o.ClientName, o.DB, o.ContextTimeoutEnabled = "billing", 3, true
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 3)
			userClients := func() (clients []redis.UniversalClient) {
				for _, addr := range f.Addrs() {
					o := &redis.Options{Addr: addr}
					change(o)
					c := redis.NewClient(o)
					t.Cleanup(func() { c.Close() })
					clients = append(clients, c)
				}
				return clients
			}
			a := f.admittedClient(redlock.Config{Redis: userClients()})
			b := f.newClient(redlock.Config{Redis: userClients()})
			f.useWholeAPI(a, b)
			// While the lock is held, one node is paused, and another is killed and restarted.
			contested := f.startContest(a, "k")
			f.must(f.Nodes[0].Pause())
			if contested.contenderWins(f, b, ttl) {
				t.Error("the contender got the lock")
			}
			// The key expired while the node was paused. Wait until it is repaired, or two nodes
			// would lose the key between two renewals.
			f.must(f.Nodes[0].Unpause())
			f.waitOnAllNodes(b, "k")
			f.must(f.Nodes[1].Kill(), f.Nodes[1].Start())
			if contested.contenderWins(f, b, 2*ttl) {
				t.Error("the contender got the lock")
			}
			f.wantHeld(contested.first)
			f.unlock(contested.first)
			f.unlock(f.lockWithin(2*ttl, b, "k"))
		})
	}
}

// useWholeAPI calls everything that a client can do with a lock.
func (f *fixture) useWholeAPI(a, b *redlock.Client) {
	f.Helper()
	ctx := f.Context()
	l := f.mustTryLock(a, "all", redlock.WithMinHold(time.Millisecond))
	f.must(l.Extend(ctx))
	var status redlock.Status
	err := realclient.RetryLate(func() (err error) { // b may still be connecting
		status, err = b.Inspect(ctx, "all")
		return err
	})
	if err != nil || status.Votes < status.Quorum || status.Token < l.Token() {
		f.Errorf("Inspect: %+v, %v; want votes of a majority and at least token %d", status, err,
			l.Token())
	}
	handle, err := l.Detach()
	f.must(err)
	l, err = a.Resume(ctx, handle)
	f.must(err)
	got := f.startWaiter(ctx, b, "all")
	f.unlock(l)
	result := <-got
	f.must(result.err)
	if result.lock.Token() <= l.Token() {
		f.Errorf("token %d is not above the previous token %d", result.lock.Token(), l.Token())
	}
	f.unlock(result.lock)
	f.must(a.Do(ctx, "all", func(context.Context, *redlock.Lock) error { return nil }))
	for _, n := range a.Nodes(ctx) {
		if !n.Reachable || n.Err != nil || n.Version == "" {
			f.Errorf("node %s: %+v", n.Node, n)
		}
	}
}

// redis/go-redis #1737, #3289: after a restart all retries were spent on dead pooled connections.
func TestRestartWithPooledConnections(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	var clients []redis.UniversalClient
	for _, addr := range f.Addrs() {
		c := redis.NewClient(&redis.Options{Addr: addr, MinIdleConns: 20})
		t.Cleanup(func() { c.Close() })
		clients = append(clients, c)
	}
	c := f.admittedClient(redlock.Config{Redis: clients})
	f.unlock(f.mustTryLock(c, "k"))
	for i, client := range clients {
		f.waitFor(10*time.Second, "the pool is warm",
			func() bool { return client.PoolStats().IdleConns >= 20 })
		if i < 3 {
			f.must(f.Nodes[i].Kill(), f.Nodes[i].StartEmpty())
		}
	}
	f.admit(c) // this test is not about the restart guard
	failed := 0
	for range 5 {
		l, err := c.TryLock(t.Context(), "k")
		if err != nil {
			failed++
			t.Logf("after the restart: %v", err)
			continue
		}
		f.unlock(l)
	}
	if failed > 1 {
		t.Errorf("%d of 5 rounds failed, want at most one", failed)
	}
}

// Hundreds of callers share two clients, while nodes die, freeze and drop all connections.
func TestManyCallersUnderFaults(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	cfg := redlock.Config{TTL: 10 * time.Second, NodeTimeout: 2 * time.Second}
	a, b := f.admittedClient(cfg), f.newClient(cfg)
	var sections [4]criticalSection
	var done, failed atomic.Int32
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	var stop atomic.Bool
	var callers sync.WaitGroup
	defer callers.Wait()
	defer cancel() // if the test fails, busy callers would slow down the other tests
	for i := range 200 {
		client, slot := []*redlock.Client{a, b}[i%2], i/2%len(sections)
		callers.Go(func() {
			for !stop.Load() && ctx.Err() == nil {
				name := fmt.Sprint("k", slot)
				err := client.Do(ctx, name, func(ctx context.Context, l *redlock.Lock) error {
					sections[slot].use(ctx, t, l)
					return nil
				})
				if err != nil && !errors.Is(err, redlock.ErrLost) {
					failed.Add(1)
				}
				done.Add(1)
			}
		})
	}
	each(f, 5, f.Nodes, func(n *Node) error { return n.Drop() })
	f.must(f.Nodes[0].Kill(), f.Nodes[1].Pause())
	f.must(f.Nodes[0].StartEmpty(), f.Nodes[1].Unpause())
	f.must(f.Nodes[2].Cut(), f.Nodes[2].Heal())
	f.must(f.Nodes[3].Slow(100*time.Millisecond, 0), f.Nodes[3].Heal())
	f.waitFor(3*time.Minute, "a thousand calls have finished",
		func() bool { return done.Load() > 1000 })
	stop.Store(true)
	callers.Wait()
	t.Logf("%d calls, %d without the lock", done.Load(), failed.Load())
	if failed.Load() > done.Load()/10 {
		t.Errorf("%d of %d calls failed", failed.Load(), done.Load())
	}
	f.unlock(f.lockWithin(10*time.Second, a, "after"))
}
