package redlock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// The quarantine of a restarted node starts as soon as a client notices that the node is back. If
// it started only with the next vote request, a service that rarely locks would wait for the node
// every time.
func TestQuarantineStartsWhenANodeIsBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := redlocktest.Start(t, 3)
		c, err := q.Client(redlock.Config{})
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range q.Nodes() {
			n.Stop()
		}
		if _, err := c.TryLock(t.Context(), "rare"); err == nil {
			t.Fatal("got a lock while all nodes are down")
		}
		for _, n := range q.Nodes() {
			n.StartEmpty()
		}
		time.Sleep(redlock.DefaultTTL + time.Second)
		if _, err := c.TryLock(t.Context(), "rare"); err != nil {
			t.Errorf("MaxTTL and a second after the nodes are back: %v", err)
		}
	})
}
