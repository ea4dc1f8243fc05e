package redisnode_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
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
