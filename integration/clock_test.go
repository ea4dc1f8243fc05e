package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// valkey-io/valkey 2651: keys expire by the wall clock of their node. If that clock is stepped,
// locks expire at once or last an hour too long.

func TestAMinorityWithSteppedClocksCostsNoLock(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{time.Hour, 5 * time.Second, -5 * time.Second, -time.Hour} {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			t.Parallel()
			r := on(t, 5, WithClock())
			a, b := r.admitted(redlock.Config{}), r.open(redlock.Config{})
			s := r.contest(a, "k")
			r.within(ttl, "the rival meets it", func() bool { return !s.rival(r, b, time.Millisecond) })
			each(r, 2, r.Nodes, func(n *Node) error { return n.StepClock(step) })
			if s.rival(r, b, 2*ttl) {
				t.Error("the rival has it")
			}
			r.held(s.first)
			r.free(s.first)
			next := r.takeWithin(4*ttl, b, "k")
			if next.Token() <= s.first.Token() {
				t.Errorf("token %d after %d", next.Token(), s.first.Token())
			}
			r.everywhere(b, "k")
			each(r, 2, r.Nodes, func(n *Node) error { return n.StepClock(-step) }) // correct the clocks
			r.answering(b)
			r.free(next)
		})
	}
}

// A client cannot distinguish a clock step on a majority of the nodes from a step of its own clock.
// The holder therefore gives up its lock at the next renewal. Until then, only the fencing token
// separates the two holders.
func TestAMajorityWithClocksSteppedForwardEndsTheLock(t *testing.T) {
	t.Parallel()
	r := on(t, 5, WithClock())
	// Use a long TTL, so that no renewal falls between two of the steps. Such a renewal would still
	// find a majority, and repair the key on the other nodes.
	const long = 4 * ttl
	a, b := r.admitted(redlock.Config{TTL: long}), r.open(redlock.Config{TTL: long})
	first := r.take(a, "k")
	each(r, 3, r.Nodes, func(n *Node) error { return n.StepClock(time.Hour) })
	r.lostWithin(long/3+long/4+2*time.Second, first)
	second := r.takeWithin(4*long, b, "k")
	if second.Token() <= first.Token() {
		t.Errorf("token %d after %d", second.Token(), first.Token())
	}
	r.free(second)
}

func TestAMajorityWithClocksSteppedBackBlocksNobodyForAnHour(t *testing.T) {
	t.Parallel()
	r := on(t, 5, WithClock())
	a, b := r.admitted(redlock.Config{}), r.open(redlock.Config{})
	s := r.contest(a, "k")
	each(r, 3, r.Nodes, func(n *Node) error { return n.StepClock(-time.Hour) })
	if s.rival(r, b, ttl) {
		t.Error("the rival has it")
	}
	_ = s.first.Unlock(t.Context())
	r.free(r.takeWithin(6*ttl, b, "k"))
}

// The second half of valkey-io/valkey 2651: the holder is dead, and its keys stay for an hour on
// the nodes whose clocks were stepped back.
func TestClocksSteppedBackUnderADeadHolderBlockNobody(t *testing.T) {
	t.Parallel()
	r := on(t, 5, WithClock())
	a, b := r.admitted(redlock.Config{}), r.open(redlock.Config{})
	first := r.take(a, "k")
	_, err := first.Detach() // as if the holder had died: the lock is neither renewed nor released
	r.must(err)
	each(r, 2, r.Nodes, func(n *Node) error { return n.StepClock(-time.Hour) })
	began := time.Now()
	second := r.takeWithin(4*ttl, b, "k")
	t.Logf("taken %v after the holder's death", time.Since(began).Round(time.Millisecond))
	if second.Token() <= first.Token() {
		t.Errorf("token %d after %d", second.Token(), first.Token())
	}
	r.free(second)
}

// A node restarts on a machine whose clock is an hour off.
func TestARestartWithAWrongClockMakesNoSecondHolder(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			t.Parallel()
			r := on(t, 3, WithClock(), disk)
			a, b := r.admitted(redlock.Config{}), r.open(redlock.Config{})
			s := r.contest(a, "k")
			n := r.Nodes[0]
			r.must(n.StepClock(step), n.Kill(), n.Start())
			if s.rival(r, b, 3*ttl) {
				t.Error("the rival has it")
			}
			r.held(s.first)
			r.free(s.first)
			r.free(r.takeWithin(2*ttl, b, "k"))
		})
	}
}
