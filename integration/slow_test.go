package integration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with nodes that answer late.

// If a majority is slower than NodeTimeout, TryLock fails with ErrNoQuorum, and no key stays for
// long.
func TestAMajorityThatIsTooSlowIsNoQuorum(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	c := f.admittedClient(redlock.Config{NodeTimeout: 250 * time.Millisecond})
	f.mustTryLock(c, "warm", redlock.WithoutRenewal()) // expires; an Unlock could miss the 250 ms
	each(f, 3, f.Nodes, func(n *Node) error { return n.Slow(400*time.Millisecond, 0) })
	for range 3 {
		start := time.Now()
		_, err := c.TryLock(t.Context(), "k")
		// A node's timeout must not look like the caller's deadline.
		if !errors.Is(err, redlock.ErrNoQuorum) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want ErrNoQuorum alone", err)
		}
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("it took %v, want 2 x 250 ms", took)
		}
	}
	each(f, 3, f.Nodes, func(n *Node) error { return n.Heal() })
	f.unlock(f.lockWithin(2*ttl, c, "k"))
	f.waitKeyGone(2*ttl, "k")
}

// The nodes are 80 ms away, and all stall at once. bsm/redislock uses the first of them.
func TestStallsAndDistanceFailNoMoreCallsThanWithRedislock(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 3} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			f := newFixture(t, count)
			// This TTL leaves a busy machine 3 s beyond the longest stall.
			cfg := redlock.Config{TTL: 20 * time.Second, Logger: slog.New(slog.DiscardHandler)}
			f.admittedClient(cfg)
			each(f, count, f.Nodes, func(n *Node) error { return n.Slow(40*time.Millisecond, 0) })
			for _, addr := range f.Addrs() {
				rdb := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true})
				defer rdb.Close()
				cfg.Redis = append(cfg.Redis, rdb)
			}
			c, err := redlock.New(cfg)
			f.must(err)
			defer c.Close()
			f.waitAllVoting(c)
			peer, ctx := redislock.New(f.defaultRedisClients()[0]), t.Context()

			var ours, theirs atomic.Int32
			var calls sync.WaitGroup
			for i := range 250 {
				if ms := map[int]int{50: 500, 100: 1000, 175: 2000}[i]; ms > 0 {
					f.sendToNodes(count, "CLIENT", "PAUSE", ms)
				}
				calls.Go(func() {
					l, err := c.TryLock(ctx, fmt.Sprint("ours:", i))
					if err != nil || l.Unlock(ctx) != nil {
						ours.Add(1)
					}
				})
				calls.Go(func() {
					l, err := peer.Obtain(ctx, fmt.Sprint("theirs:", i), cfg.TTL, nil)
					if err != nil || l.Release(ctx) != nil {
						theirs.Add(1)
					}
				})
				time.Sleep(40 * time.Millisecond) // the rate of the calls
			}
			calls.Wait()
			t.Logf("of 250 locks, %d failed; with bsm/redislock, %d", ours.Load(), theirs.Load())
			if ours.Load() > theirs.Load() {
				t.Error("more locks failed than with bsm/redislock")
			}
		})
	}
}
