package guardtest

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of how the restart guard detects that a node has lost its data.

// A node that has lost only its script cache keeps voting. Tests with real nodes check that the
// scripts are sent again.
func TestLostScriptCacheIsNotDataLoss(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		f.WarmUp(&a.User)
		for _, n := range f.Nodes {
			n.Refuse("NOSCRIPT No matching script.", "acquire")
		}
		f.WantNoVote(f.TryLock(&a.User, "k"))
		for _, n := range f.Nodes {
			n.Refuse("", "acquire")
		}
		began := time.Now()
		f.MustLock(&a.User, "k")
		f.WantTook(began, 0, time.Second)
	})
}

// A failover and a failback happen on the same connection, and no client contacts the interim
// primary. The old primary then has its run ID, its scripts and its old guard record back.
func TestFailBackOnTheSameConnection(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		cfg := redlock.Config{TTL: 10 * time.Second}
		a, b := f.Process(cfg), f.Process(cfg)
		f.WarmUp(&a.User)
		f.WarmUp(&b.User)
		s1, s2 := f.Nodes[0], fakenode.New("interim:6379")
		runID := s1.RunID()
		s2.Demote(s1)
		b.Cut(2) // B will need node 1
		a.Cut(1)
		la := f.MustLock(&a.User, "k") // nodes 1 and 3; not replicated
		a.Cut(0)                       // so renewals do not reach node 1
		s2.Promote()
		s1.Demote(s2)
		s1.Promote()
		if s1.RunID() != runID || s1.Hash("ql:node") == nil {
			f.Fatal("bad setup: node 1 has no guard record, or a new run ID")
		}
		a.Heal(0)
		promoted := time.Now()
		for {
			lb, err := b.TryLock(f.Context(), "k")
			f.WantAtMostOneValid(la, lb)
			if err == nil {
				f.Fatal("got the lock while it was held")
			}
			if left := la.Remaining(); left <= 0 {
				break
			}
			time.Sleep(500 * time.Millisecond)
		}
		lb, err := b.Lock(f.WithTimeout(time.Minute), "k")
		if err != nil {
			f.Fatal(err)
		}
		if lb.Token() <= la.Token() {
			f.Errorf("token %d after %d", lb.Token(), la.Token())
		}
		f.WantTook(promoted, promotedQuarantine, promotedQuarantine+2*time.Second)
	})
}

// Only the guard record in ql:node determines the age of a dataset.
func TestOnlyTheGuardRecordDatesADataset(t *testing.T) {
	t.Parallel()
	// A holds the lock on nodes 1 and 3, and node 1 loses its data in one of several ways. B cannot
	// reach node 3, and retries until the quarantine of node 1 ends.
	run := func(t *testing.T, lag time.Duration, lose func(f *fixture.Fake, b *fixture.Process)) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			cfg := redlock.Config{TTL: 10 * time.Second}
			a := f.Process(cfg)
			f.WarmUp(&a.User)
			time.Sleep(30 * 24 * time.Hour) // all processes are old
			a.Cut(1)
			la := f.MustLock(&a.User, "k")
			a.Cut(0)
			b := f.Process(cfg) // a new process with no history
			b.Cut(2)
			lost := time.Now()
			lose(f, b)
			for {
				lb, err := b.TryLock(f.Context(), "k")
				f.WantAtMostOneValid(la, lb)
				if err == nil {
					f.WantTook(lost, cfg.TTL+lag, cfg.TTL+lag+time.Second)
					return
				}
				if time.Since(lost) > time.Minute {
					f.Fatal("bad setup: B never gets the lock")
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	t.Run("a: FLUSHALL, and a new process asks first", func(t *testing.T) {
		run(t, 0, func(f *fixture.Fake, _ *fixture.Process) { f.Nodes[0].Flush() })
	})
	t.Run("b: promoted before it got the guard record", func(t *testing.T) {
		run(t, 13*time.Second, func(f *fixture.Fake, b *fixture.Process) {
			s2 := fakenode.New("replica:6379")
			s2.Demote(f.Nodes[0])
			s2.Flush()
			s2.Promote()
			b.Addrs[0].PointTo(s2)
		})
	})
	t.Run("c: the address points to another old server", func(t *testing.T) {
		run(t, 0, func(_ *fixture.Fake, b *fixture.Process) {
			b.Addrs[0].PointTo(fakenode.New("old:6379"))
		})
	})
	t.Run("d: a host that boots with a slow clock and is then stepped", func(t *testing.T) {
		run(t, 0, func(f *fixture.Fake, _ *fixture.Process) {
			f.Nodes[0].StepClock(-time.Hour)
			f.Nodes[0].RestartEmpty()
			f.Nodes[0].StepClock(time.Hour)
		})
	})
}

// A node's address points to another server, which votes, and then back to the old server. The old
// server has lost no data, but does not know what was locked meanwhile.
func TestAddressPointedBackToOldServerIsQuarantined(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		cfg := redlock.Config{TTL: 10 * time.Second}
		a, b := f.Process(cfg), f.Process(cfg)
		f.WarmUp(&a.User)
		f.WarmUp(&b.User)
		elsewhere := fakenode.New("elsewhere:6379")
		for _, p := range []*fixture.Process{a, b} {
			p.Addrs[0].PointTo(elsewhere)
			f.WarmUp(&p.User)
		}
		time.Sleep(cfg.TTL)
		a.Cut(1)
		la := f.MustLock(&a.User, "k", redlock.WithoutRenewal()) // on the other server and node 3
		taken := time.Now()
		for _, p := range []*fixture.Process{a, b} {
			p.Addrs[0].PointTo(f.Nodes[0])
		}
		b.Cut(2)
		for {
			lb, err := b.TryLock(f.Context(), "k")
			f.WantAtMostOneValid(la, lb)
			if err == nil {
				f.WantTook(taken, cfg.TTL, cfg.TTL+time.Second)
				return
			}
			if time.Since(taken) > time.Minute {
				f.Fatal("bad setup: B never gets the lock")
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}
