package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// valkey-io/valkey #2651: keys expire by the wall clock of their node. If that clock is stepped,
// locks expire at once or last an hour too long.

func TestLockSurvivesClockStepsOnAMinority(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{time.Hour, -ttl - 2*time.Second} {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 5, WithClock())
			a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
			contested := f.startContest(a, "k")
			f.waitFor(ttl, "the contender is refused",
				func() bool { return !contested.contenderWins(f, b, time.Millisecond) })
			each(f, 2, f.Nodes, func(n *Node) error { return n.StepClock(step) })
			if contested.contenderWins(f, b, 2*ttl) {
				t.Error("the contender got the lock")
			}
			f.wantHeld(contested.first)
			f.unlock(contested.first)
			next := f.lockWithin(4*ttl, b, "k")
			if next.Token() <= contested.first.Token() {
				t.Errorf("token %d is not above the previous token %d", next.Token(),
					contested.first.Token())
			}
			f.waitOnAllNodes(b, "k")
			// Correct the clocks.
			each(f, 2, f.Nodes, func(n *Node) error { return n.StepClock(-step) })
			f.waitAllVoting(b)
			f.unlock(next)
		})
	}
}

// A client cannot distinguish a clock step on a majority of the nodes from a step of its own clock.
// The holder therefore gives up its lock at the next renewal. Until then, only the fencing token
// separates the two holders.
func TestAMajorityWithClocksSteppedForwardEndsTheLock(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5, WithClock())
	// Use a long TTL, so that no renewal falls between two of the steps. Such a renewal would still
	// find a majority, and repair the key on the other nodes.
	const long = 2 * ttl
	a, b := f.admittedClient(redlock.Config{TTL: long}), f.newClient(redlock.Config{TTL: long})
	first := f.mustTryLock(a, "k")
	each(f, 3, f.Nodes, func(n *Node) error { return n.StepClock(time.Hour) })
	f.wantLostWithin(long/3+long/4+2*time.Second, first)
	second := f.lockWithin(4*long, b, "k")
	if second.Token() <= first.Token() {
		t.Errorf("token %d is not above the previous token %d", second.Token(), first.Token())
	}
	f.unlock(second)
}

// The second half of valkey-io/valkey 2651: the holder is dead, and its keys stay for an hour on
// the nodes whose clocks were stepped back.
func TestClocksSteppedBackDoNotProlongADeadHoldersLock(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5, WithClock())
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	first := f.mustTryLock(a, "k")
	_, err := first.Detach() // as if the holder had died: the lock is neither renewed nor released
	f.must(err)
	each(f, 2, f.Nodes, func(n *Node) error { return n.StepClock(-time.Hour) })
	start := time.Now()
	second := f.lockWithin(4*ttl, b, "k")
	t.Logf("taken %v after the holder's death", time.Since(start).Round(time.Millisecond))
	if second.Token() <= first.Token() {
		t.Errorf("token %d is not above the previous token %d", second.Token(), first.Token())
	}
	f.unlock(second)
}

// A node restarts on a machine whose clock is an hour off.
func TestRestartWithAWrongClockAllowsNoSecondHolder(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 3, WithClock(), persistent)
			// Each renewal needs both other nodes, so the lock gets more time.
			cfg := redlock.Config{TTL: ttl * 3 / 2}
			a, b := f.admittedClient(cfg), f.newClient(cfg)
			contested := f.startContest(a, "k")
			n := f.Nodes[0]
			f.must(n.StepClock(step), n.Kill(), n.Start())
			if contested.contenderWins(f, b, 2*cfg.TTL) {
				t.Error("the contender got the lock")
			}
			f.wantHeld(contested.first)
			f.unlock(contested.first)
			f.unlock(f.lockWithin(2*cfg.TTL, b, "k"))
		})
	}
}
