package goredis_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/redlock"
)

// A round trip takes over a quarter of NodeTimeout, as with an overloaded node. After a first
// outage, a renewal is lost, and so is the handshake that follows.
func TestASilentHandshakeWithADistantNodeCostsNoHeldLock(t *testing.T) {
	t.Parallel()
	for roundTrip, cfg := range map[time.Duration]redlock.Config{
		70 * time.Millisecond:  {TTL: 2 * time.Second, NodeTimeout: 250 * time.Millisecond},
		130 * time.Millisecond: {TTL: 3 * time.Second, NodeTimeout: 500 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			link := newFlappingLink(t, roundTrip)
			c := clientWith(t, &link.oneThread, cfg)
			defer c.Close()
			time.Sleep(cfg.TTL)
			link.work(cfg.TTL / 2)
			if _, err := c.TryLock(t.Context(), "first"); err == nil {
				t.Fatal("got a lock during the first outage")
			}
			time.Sleep(2 * cfg.TTL)
			l, err := c.TryLock(t.Context(), "long")
			if err != nil {
				t.Fatal(err)
			}
			link.plan(mishap{word: script.Extend.SHA, reply: fallSilent},
				mishap{word: "config", reply: fallSilent})
			time.Sleep(2 * cfg.TTL)
			if err := context.Cause(l.Context()); err != nil {
				t.Errorf("%v away: %v, want the lock held", roundTrip, err)
			}
		})
	}
}

// After many refusals, the client fails some requests without sending them. Those take no time, so
// they must not count as the node's shortest round trip.
//
// The order of goroutines decides how many connections the client has, and about one order in
// twenty costs another handshake. A wrong round trip costs one in every order, so the best try
// counts.
func TestASilentHandshakeWithADistantNodeDelaysNoCallAfterRefusals(t *testing.T) {
	t.Parallel()
	const limit = time.Second
	best := time.Hour
	for try := 0; try < 8 && best > limit; try++ {
		best = min(best, silentHandshakeAfterRefusals(t))
	}
	if best > limit {
		t.Errorf("locks work again after %v at best, want at most %v", best, limit)
	}
}

// silentHandshakeAfterRefusals returns how long a lost request and a lost handshake stop the locks.
func silentHandshakeAfterRefusals(t *testing.T) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		cfg := redlock.Config{TTL: 2 * time.Second, NodeTimeout: 250 * time.Millisecond}
		link := newFlappingLink(t, 70*time.Millisecond)
		c := clientWith(t, &link.oneThread, cfg)
		defer c.Close()
		time.Sleep(cfg.TTL)
		for range 12 {
			link.plan(mishap{word: script.Acquire.SHA, reply: "-OOM command not allowed\r\n"})
		}
		timeUntilALockWorks(t, c)
		time.Sleep(time.Minute)
		link.work(cfg.TTL / 2)
		timeUntilALockWorks(t, c)
		time.Sleep(2 * cfg.TTL)
		timeUntilALockWorks(t, c)

		link.plan(mishap{word: script.Acquire.SHA, reply: fallSilent},
			mishap{word: "config", reply: fallSilent})
		took = timeUntilALockWorks(t, c)
	})
	return took
}

// timeUntilALockWorks tries new names until it has taken and released one.
func timeUntilALockWorks(t *testing.T, c *redlock.Client) time.Duration {
	t.Helper()
	noWork := func(context.Context, *redlock.Lock) error { return nil }
	began := time.Now()
	for c.TryDo(t.Context(), time.Now().Format(time.RFC3339Nano), noWork) != nil {
		if time.Since(began) > time.Minute {
			t.Fatal("got no lock for a minute")
		}
		time.Sleep(5 * time.Millisecond)
	}
	return time.Since(began)
}
