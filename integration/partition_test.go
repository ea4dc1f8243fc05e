package integration

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with network partitions between clients and nodes. Some affect only one direction or one
// client, or begin in the middle of a reply.

// kubernetes/kubernetes #23731: a leader that was cut off from the majority kept working. Here the
// holder's context must end before a contender can win, for every kind of partition.
func TestPartitionedHolderIsNotifiedBeforeAContenderWins(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(*Proxy) error{
		"both directions": (*Proxy).Cut, "requests lost": (*Proxy).LoseRequests,
		"replies lost": (*Proxy).LoseReplies,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 5)
			b := f.admittedClient(redlock.Config{})
			a, proxies := f.isolatedClient(redlock.Config{})
			contested := f.startContest(a, "k")
			each(f, 3, proxies, cut)
			if !contested.contenderWins(f, b, 4*ttl) {
				t.Fatal("the contender never got the lock")
			}
			f.wantLostWithin(0, contested.first)
			each(f, 3, proxies, (*Proxy).Heal)
			if err := contested.first.Extend(t.Context()); !errors.Is(err, redlock.ErrLost) {
				t.Errorf("extend, healed: %v, want ErrLost", err)
			}
			_ = contested.first.Unlock(t.Context())
			f.wantHeld(contested.second)
			f.unlock(contested.second)
			f.waitKeyGone(2*ttl, "k")
		})
	}
}

func TestLockSurvivesAPartitionFromAMinority(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(*Proxy) error{
		"both directions": (*Proxy).Cut, "requests lost": (*Proxy).LoseRequests,
		"replies lost": (*Proxy).LoseReplies,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 5)
			try := f.surviveOutage(minorityOutage{ttl: ttl * 3 / 2, otherLocks: 20,
				begin: func(holder Proxies) { each(f, 2, holder, cut) },
				end:   func(holder Proxies) { each(f, 2, holder, (*Proxy).Heal) }})
			try.retryWhileLate(try.lock.Extend)
			f.waitOnAllNodes(try.contender, "k") // the keys are repaired
			try.retryWhileLate(try.lock.Unlock)
			f.waitKeyGone(2*try.cfg.TTL, "k")
		})
	}
}

func TestTruncatedRepliesAreNotVotes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	b := f.admittedClient(redlock.Config{})
	a, proxies := f.isolatedClient(redlock.Config{})
	for _, bytes := range []int{1, 7, 40, 400} {
		each(f, 3, proxies, func(p *Proxy) error { return p.TruncateReplies(bytes) })
		if l, err := a.TryLock(t.Context(), "k"); err == nil {
			if bytes < 40 {
				t.Errorf("a lock from replies of %d bytes", bytes)
			}
			f.wantHeld(l) // enough of the replies arrived for a renewal
			f.must(ignore(l.Unlock(t.Context()), redlock.ErrNoQuorum))
		} else if !errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("%d bytes: got %v, want ErrNoQuorum", bytes, err)
		}
		each(f, 3, proxies, (*Proxy).Heal)
		f.unlock(f.lockWithin(3*ttl, b, "k"))
	}
	f.unlock(f.lockWithin(3*ttl, a, "k"))
}

// ignore returns err, or nil if err matches kind.
func ignore(err, kind error) error {
	if errors.Is(err, kind) {
		return nil
	}
	return err
}

func TestLockSurvivesDroppedConnections(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	// This lock outlasts a stall of 3 s. Each renewal follows a drop, and the drops go on for more
	// than two validities.
	cfg := redlock.Config{TTL: 5 * time.Second, RenewEvery: time.Second}
	a, b := f.admittedClient(cfg), f.newClient(cfg)
	contested := f.startContest(a, "k")
	for range 12 {
		each(f, 5, f.Nodes, func(n *Node) error { return n.Drop() })
		if contested.contenderWins(f, b, cfg.RenewEvery*3/4) {
			t.Fatal("the contender got the lock")
		}
	}
	f.wantHeld(contested.first)
	f.must(contested.first.Extend(t.Context()))
	f.unlock(contested.first)
	failed := 0
	for i := range 20 {
		each(f, 5, f.Nodes, func(n *Node) error { return n.Drop() })
		if l, err := a.TryLock(t.Context(), fmt.Sprint("k", i)); err != nil {
			failed++
		} else {
			_ = l.Unlock(t.Context())
		}
	}
	t.Logf("%d of 20 rounds failed right after a drop of everything", failed)
	f.unlock(f.lockWithin(ttl, a, "after"))
}
