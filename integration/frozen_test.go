package integration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with frozen nodes, which accept connections but do not reply. When they resume, they
// execute what they were sent.

func TestLocksWorkWithAFrozenMinority(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	try := f.surviveOutage(minorityOutage{ttl: ttl, otherLocks: 50,
		begin: func(Proxies) { each(f, 2, f.Nodes, (*Node).Pause) },
		end:   func(Proxies) { each(f, 2, f.Nodes, (*Node).Unpause) }})
	try.retryWhileLate(try.lock.Unlock)
	f.waitKeyGone(2*try.cfg.TTL, "k")
	f.waitKeyGone(2*try.cfg.TTL, "unrelated 49")
}

func TestAFrozenMajorityEndsTheLockInTime(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	contested := f.startContest(a, "k")
	each(f, 3, f.Nodes, (*Node).Pause)
	if contested.contenderWins(f, b, ttl/2) {
		t.Fatal("the contender got the lock")
	}
	f.wantLostWithin(ttl, contested.first)
	each(f, 3, f.Nodes, (*Node).Unpause)
	// The nodes now execute the queued requests. None of those may leave a lock behind.
	if !contested.contenderWins(f, b, 3*ttl) {
		t.Fatal("locking did not resume")
	}
	f.wantHeld(contested.second)
	f.unlock(contested.second)
	f.waitKeyGone(2*ttl, "k")
}

// erpc/erpc #1113; redis/go-redis 2145, 2641: with default options, go-redis does not abandon a
// command when its context ends, and then retries it.
func TestTimeoutsHoldWithDefaultRedisClients(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	goroutines := f.goroutines()
	cfg := redlock.Config{NodeTimeout: 250 * time.Millisecond}
	for _, client := range f.defaultRedisClients() {
		cfg.Redis = append(cfg.Redis, client)
	}
	c := f.admittedClient(cfg)
	l := f.mustTryLock(c, "k", redlock.WithoutRenewal())
	each(f, 3, f.Nodes, (*Node).Pause)
	before := goroutines.count()
	for i := range 30 {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		start := time.Now()
		_, err := c.TryLock(ctx, fmt.Sprint("k", i))
		took := time.Since(start)
		cancel()
		if !errors.Is(err, redlock.ErrNoQuorum) && !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want no quorum or DeadlineExceeded", err)
		}
		if took > 1300*time.Millisecond { // 300 ms, plus a margin for a busy machine
			t.Errorf("try %d took %v, want about 300 ms", i, took)
		}
	}
	start := time.Now()
	_ = l.Unlock(t.Context())
	if took := time.Since(start); took > 1500*time.Millisecond {
		t.Errorf("unlock took %v, want about 2 x 250 ms", took)
	}
	var callers sync.WaitGroup
	for i := range 50 {
		callers.Go(func() {
			for j := range 20 {
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				if _, err := c.TryLock(ctx, fmt.Sprint(i, "/", j)); err == nil {
					t.Error("got a lock without a majority")
				}
				cancel()
			}
		})
	}
	callers.Wait()
	t.Logf("%d goroutines before, %d after 1,000 more calls", before, goroutines.count())
	each(f, 3, f.Nodes, (*Node).Unpause)
	f.unlock(f.lockWithin(4*ttl, c, "after"))
	goroutines.waitForAtMost(before + 2*5) // plus each node's connection and idle worker
}

// defaultRedisClients returns go-redis clients with default options, as a user would create them.
func (f *fixture) defaultRedisClients() (clients []*redis.Client) {
	for _, addr := range f.Addrs() {
		c := redis.NewClient(&redis.Options{Addr: addr})
		f.Cleanup(func() { c.Close() })
		clients = append(clients, c)
	}
	return clients
}
