package integration

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with nodes that answer late.

// If a majority is slower than NodeTimeout, TryLock fails with ErrNoQuorum, and no key stays for
// long.
func TestAMajorityThatIsTooSlowIsNoQuorum(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	c := f.admittedClient(redlock.Config{NodeTimeout: 250 * time.Millisecond})
	f.unlock(f.mustTryLock(c, "warm"))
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
