package integration

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with nodes that answer late.

// go-redsync/redsync #140: Lock waited for slow nodes although it had its quorum.
func TestASlowMinorityIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	c := f.admittedClient(redlock.Config{})
	f.unlock(f.mustTryLock(c, "warm"))
	each(f, 2, f.Nodes, func(n *Node) error { return n.Slow(300*time.Millisecond, 0) })
	start := time.Now()
	for i := range 20 {
		f.unlock(f.mustTryLock(c, fmt.Sprint("k", i)))
	}
	took := time.Since(start)
	t.Logf("20 locks with two nodes that take 600 ms: %v", took.Round(time.Millisecond))
	if took > 20*600*time.Millisecond {
		t.Errorf("20 locks took %v: the client waits for the slow nodes", took)
	}
	f.waitKeyGone(2*ttl, "k0")
	f.waitKeyGone(2*ttl, "k19")
}

// All nodes are slow, but still faster than NodeTimeout.
func TestSlowNodesShortenTheValidity(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	a := f.admittedClient(redlock.Config{TTL: 8 * time.Second,
		DriftFactor: redlock.DefaultDriftFactor})
	b := f.newClient(redlock.Config{TTL: 8 * time.Second})
	f.unlock(f.mustTryLock(a, "warm"))
	each(f, 5, f.Nodes, func(n *Node) error {
		return n.Slow(150*time.Millisecond, 50*time.Millisecond)
	})
	start := time.Now()
	s := &contest{first: f.lockWithin(8*time.Second, a, "k")}
	if took := time.Since(start); took < 200*time.Millisecond {
		t.Errorf("a lock after %v: the nodes are not slow", took)
	}
	if left := s.first.Remaining(); left > 8*time.Second-200*time.Millisecond {
		t.Errorf("%v remaining: the round's duration was not subtracted", left)
	}
	if s.contenderWins(f, b, 10*time.Second) {
		t.Error("the contender got the lock")
	}
	f.wantHeld(s.first)
	f.unlock(s.first)
}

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

// The servers pause briefly, as they do during a fork or another client's slow command.
func TestLockSurvivesBriefServerPauses(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	s := f.startContest(a, "k")
	for i := range 10 {
		_, err := f.Nodes[i%5].Do(t.Context(), "CLIENT", "PAUSE", 400, "ALL")
		f.must(err)
		_, err = f.Nodes[(i+1)%5].Do(t.Context(), "CLIENT", "PAUSE", 400, "WRITE")
		f.must(err)
		if s.contenderWins(f, b, 500*time.Millisecond) {
			t.Fatal("the contender got the lock")
		}
	}
	f.wantHeld(s.first)
	f.unlock(s.first)
}
