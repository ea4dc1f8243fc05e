package locker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/fleettest"
)

// gocron's Shutdown waits for Unlock, and does not cancel its context.
func TestUnlockAfterALateStartLeavesTheSpacingToTheNodes(t *testing.T) {
	t.Parallel()
	for _, spacing := range []time.Duration{time.Second, redlock.DefaultTTL} {
		synctest.Test(t, func(t *testing.T) {
			node := fakenode.New("node:6379")
			c := fleettest.ClientOn(t, node)
			defer c.Close()
			c.Nodes(t.Context())
			time.Sleep(15 * time.Second)
			l := New(NewConfig(backend.Open(c), 0, nil), spacing)
			lock, err := l.unbound.tryLock(t.Context(), "report", time.Now())
			if err != nil {
				t.Fatal(err)
			}
			const stall = 3 * time.Second
			time.Sleep(stall)
			run, err := l.unbound.start(t.Context(), "report", lock, stall)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			err = run.Unlock(t.Context())
			took, left := time.Since(began), node.TTL("ql:run:report")
			if err != nil || took > 0 || left != spacing {
				t.Errorf("got %v after %v, and a key for %v; want one for %v", err, took, left, spacing)
			}
		})
	}
}
