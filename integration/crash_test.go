package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with nodes that die and restart, with or without their data.

// persistent makes nodes sync every write to disk.
var persistent = WithConfig("appendonly yes", "appendfsync always")

// There is only one node, so its vote decides. After a restart it does not vote for MaxTTL, even
// if it has synced every write.
func TestARestartedNodeDoesNotVoteForMaxTTL(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 1, persistent)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	f.unlock(f.mustTryLock(b, "other"))
	contested := f.startContest(a, "k")
	n := f.Nodes[0]
	f.must(n.Kill())
	down := time.Now()
	f.must(n.Start())
	f.unlock(f.lockWithin(4*ttl, b, "other"))
	took := time.Since(down)
	t.Logf("votes %v after it went down", took.Round(time.Millisecond))
	if took < ttl {
		t.Errorf("it voted after %v, want MaxTTL, %v", took, ttl)
	}
	// The node restarted with the key, so the first holder may still renew the lock.
	if contested.contenderWins(f, b, ttl) {
		f.unlock(contested.second)
		return
	}
	f.wantHeld(contested.first)
	f.unlock(contested.first)
	f.unlock(f.lockWithin(ttl, b, "k"))
}

// A minority or a majority restarts without its data while a lock is held. There must never be two
// holders.
func TestEmptyRestartsAllowNoSecondHolder(t *testing.T) {
	t.Parallel()
	for _, count := range []int{2, 3} {
		t.Run(fmt.Sprintf("nodes=%d", count), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 5)
			a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
			contested := f.startContest(a, "k")
			each(f, count, f.Nodes, (*Node).Kill)
			each(f, count, f.Nodes, (*Node).StartEmpty)
			won := contested.contenderWins(f, b, 2*ttl)
			if count < 3 {
				if won {
					t.Error("the contender got the lock, although only a minority lost its data")
				}
				f.wantHeld(contested.first)
				f.unlock(contested.first)
				return
			}
			if !won && !contested.contenderWins(f, b, 4*ttl) {
				// The holder may still renew the lock on the nodes that have its key.
				f.unlock(contested.first)
				contested.second = f.lockWithin(4*ttl, b, "k")
			}
			f.unlock(contested.second)
		})
	}
}

func TestMajorityRestartWithDataAllowsNoSecondHolder(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5, persistent)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	contested := f.startContest(a, "k")
	each(f, 3, f.Nodes, (*Node).Kill)
	each(f, 3, f.Nodes, (*Node).Start)
	if contested.contenderWins(f, b, 3*ttl) {
		f.unlock(contested.second)
		return
	}
	f.must(ignore(contested.first.Unlock(t.Context()), redlock.ErrLost))
	f.unlock(f.lockWithin(4*ttl, b, "k"))
}

// After a power failure no lock is granted for MaxTTL. Locking then resumes without intervention.
func TestPowerFailureBlocksLocksForMaxTTL(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	contested := f.startContest(a, "k")
	each(f, 3, f.Nodes, (*Node).Kill)
	failedAt := time.Now()
	f.wantNodeErrors(b, "k", 2, "")
	each(f, 3, f.Nodes, (*Node).StartEmpty)
	if !contested.contenderWins(f, b, 5*ttl) {
		t.Fatal("locking did not resume")
	}
	if took := time.Since(failedAt); took < ttl {
		t.Errorf("a lock after %v, want MaxTTL at least", took)
	}
	for _, n := range b.Nodes(t.Context()) {
		if !n.Reachable {
			t.Errorf("node %s: %v", n.Node, n.Err)
		}
	}
	f.unlock(contested.second)
}

// The nodes restart one at a time, MaxTTL apart, while a lock is held.
func TestLockSurvivesARollingRestart(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	// Each renewal needs both other nodes, so the lock gets more time.
	cfg := redlock.Config{TTL: ttl * 3 / 2}
	a, b := f.admittedClient(cfg), f.newClient(cfg)
	contested := f.startContest(a, "k")
	for i, n := range f.Nodes {
		f.must(n.Stop(), n.StartEmpty())
		if contested.contenderWins(f, b, cfg.TTL) {
			t.Fatal("the contender got the lock")
		}
		f.waitFor(3*cfg.TTL, "the node votes again", func() bool {
			status := b.Nodes(t.Context())[i]
			return status.Err == nil
		})
		f.unlock(f.lockWithin(cfg.TTL, b, "other"))
		f.must(contested.first.Extend(t.Context()))
		f.waitOnAllNodes(a, "k") // Extend does not wait for the repair
	}
	f.wantHeld(contested.first)
	f.unlock(contested.first)
}
