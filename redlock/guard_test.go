package redlock_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
	"github.com/quorumlock/quorumlock/redlock"
)

// Scripted tests of the restart guard, with nodes that lose their data. Labels such as P1 name the
// entries in docs/design.md that the tests cover.

// P1: a repair arrives at a node that has meanwhile lost its vote for another client.
func TestP1RepairOnAQuarantinedNode(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		cfg := redlock.Config{TTL: 8 * time.Second, NodeTimeout: 2 * time.Second}
		a, b := f.process(cfg), f.process(cfg)
		f.warmUp(&a.user)
		f.warmUp(&b.user)
		began := time.Now()
		at := func(s float64) {
			time.Sleep(time.Until(began.Add(time.Duration(s * float64(time.Second)))))
		}

		// A holds nodes 2 and 3.
		f.nodes[0].Faults().Down(true)
		la := f.mustLock(&a.user, "k", redlock.WithoutRenewal())
		f.nodes[0].Faults().Down(false)
		a.links[0].Faults().DelayRequests(fakenode.Fixed(time.Hour)) // holds back repairs
		at(5)
		f.wantErr(la.Extend(f.Context()))
		synctest.Wait()

		// B's request is granted on node 1, and still in flight to the others.
		b.links[1].Faults().DelayRequests(fakenode.Fixed(1300 * time.Millisecond))
		b.links[2].Faults().DelayRequests(fakenode.Fixed(1300 * time.Millisecond))
		var lb *redlock.Lock
		var bErr error
		var wait sync.WaitGroup

		// A extends on node 2 only. After waiting for node 3, it sends a repair to node 1.
		a.links[0].Faults().Clear()
		at(10.5)
		a.cut(true, 2)
		go la.Extend(f.Context())
		at(11.9)
		a.links[0].Faults().DelayRequests(fakenode.Fixed(250 * time.Millisecond))
		at(12)
		wait.Go(func() { lb, bErr = b.TryLock(f.Context(), "k", redlock.WithoutRenewal()) })
		at(12.6)
		f.nodes[0].RestartEmpty()
		at(12.8) // the repair, sent at 12.5, has arrived
		if text, there := f.nodes[0].Get("k"); there {
			f.Errorf("the quarantined node has the key %s", text)
		}
		a.links[0].Faults().Clear()
		_ = la.Extend(f.Context()) // with node 1 this would be a majority
		wait.Wait()
		if bErr != nil {
			f.Fatalf("B, which node 1 voted for before its data loss: %v", bErr)
		}
		f.wantAtMostOneValid(la, lb)
		f.wantLost(la)
	})
}

// P1 again: a node's clock steps during a repair. The node sets the key but may not vote, so the
// key does not count and is released. No further repair may be sent until the node confirms that
// release. Otherwise the release could delete a key that had already counted as a vote.
func TestP1VoidRepair(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{})
		l := f.mustLock(&a.user, "k", redlock.WithoutRenewal())
		synctest.Wait()
		n := f.nodes[2]
		n.Delete("k")
		n.Refuse("BUSY a slow script", "release")
		n.OnExec(func(script string, _ []string) {
			if script == "acquire" {
				n.OnExec(nil)
				n.StepClock(time.Hour)
			}
		})
		f.wantErr(l.Extend(f.Context()))
		synctest.Wait()
		if _, there := n.Get("k"); !there || n.Count("release") == 0 {
			t.Fatal("want the key of the void repair, and a refused release")
		}
		repairs := n.Count("acquire")
		for range 3 {
			time.Sleep(time.Second)
			f.wantErr(l.Extend(f.Context()))
			synctest.Wait()
		}
		a.cut(true, 0)
		f.wantErr(l.Extend(f.Context()), redlock.ErrNoQuorum) // one vote, and one key that does not count
		a.cut(false, 0)
		if more := n.Count("acquire") - repairs; more != 0 {
			t.Errorf("%d more repairs before the release was confirmed, want none", more)
		}
		n.Refuse("")
		time.Sleep(2 * time.Second)
		if text, there := n.Get("k"); there {
			t.Errorf("the key is still there: %s", text)
		}
		for range 2 { // until the node votes again
			time.Sleep(4 * time.Second)
			f.wantErr(l.Extend(f.Context()))
			synctest.Wait()
		}
		if _, there := n.Get("k"); !there {
			t.Error("the node votes again, but was not repaired")
		}
		a.cut(true, 0)
		f.wantErr(l.Extend(f.Context()))
	})
}

// P1 and P5: a key on a node that may not vote does not count for Resume either.
func TestP5KeyWithoutAVoteDoesNotCount(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a, b := f.process(redlock.Config{}), f.process(redlock.Config{})
		l := f.mustLock(&a.user, "k", redlock.WithoutRenewal())
		synctest.Wait()
		n := f.nodes[2]
		n.Delete("k")
		n.Refuse("BUSY a slow script", "release")
		n.OnExec(func(script string, _ []string) {
			if script == "acquire" {
				n.OnExec(nil)
				n.StepClock(time.Hour)
			}
		})
		f.wantErr(l.Extend(f.Context()))
		synctest.Wait()
		if _, there := n.Get("k"); !there {
			t.Fatal("want the key of the void repair")
		}
		handle := f.detach(l)
		b.cut(true, 0)
		_, err := b.Resume(f.Context(), handle)
		f.wantErr(err, redlock.ErrNoQuorum) // one vote, and one key that does not count
		b.cut(false, 0)
		time.Sleep(time.Second)
		resumed, err := b.Resume(f.Context(), handle)
		f.wantErr(err)
		f.wantHeld(resumed)
		if resumed.Token() != l.Token() {
			t.Errorf("token %d, was %d", resumed.Token(), l.Token())
		}
		n.Refuse("")
		f.wantErr(resumed.Unlock(f.Context()))
		time.Sleep(2 * time.Second)
		f.wantKeys("k", 0)
	})
}

// P5: a handle is text, and two processes can read it.
func TestP5ResumeTwice(t *testing.T) {
	t.Parallel()
	t.Run("concurrently: one holder", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			f.admitAll()
			a := f.process(redlock.Config{})
			la := f.mustLock(&a.user, "k")
			handle, err := la.Detach()
			if err != nil {
				f.Fatal(err)
			}
			for i, n := range f.nodes {
				n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, 5*time.Millisecond))
			}
			locks := make([]*redlock.Lock, 4)
			var all sync.WaitGroup
			for i := range locks {
				p := f.process(redlock.Config{})
				all.Go(func() { locks[i], _ = p.Resume(f.Context(), handle) })
			}
			all.Wait()
			holders := 0
			for _, l := range locks {
				if l.Remaining() > 0 {
					holders++
					if l.Token() != la.Token() {
						f.Errorf("fencing token %d, want %d", l.Token(), la.Token())
					}
				}
			}
			if holders > 1 {
				f.Errorf("%d clients hold the lock of one handle, want at most one", holders)
			}
		})
	})
	t.Run("in sequence: the second fails", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			f.admitAll()
			a, b, c := f.process(redlock.Config{}), f.process(redlock.Config{}), f.process(redlock.Config{})
			handle, err := f.mustLock(&a.user, "k").Detach()
			if err != nil {
				f.Fatal(err)
			}
			lb, err := b.Resume(f.Context(), handle)
			f.wantErr(err)
			_, err = c.Resume(f.Context(), handle)
			f.wantErr(err, redlock.ErrLost, redlock.ErrHeld)
			time.Sleep(time.Minute)
			f.wantHeld(lb)
			_, err = a.Resume(f.Context(), handle)
			f.wantErr(err, redlock.ErrLost, redlock.ErrHeld)
			f.wantErr(lb.Unlock(f.Context()))
			_, err = c.Resume(f.Context(), handle)
			f.wantErr(err, redlock.ErrLost)
		})
	})
	t.Run("damaged handles", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			f.admitAll()
			a := f.process(redlock.Config{})
			handle, err := f.mustLock(&a.user, "k").Detach()
			if err != nil {
				f.Fatal(err)
			}
			for cut := range len(handle) {
				_, err := a.Resume(f.Context(), handle[:cut])
				f.wantErr(err, redlock.ErrInvalid)
			}
			for i := range len(handle) {
				altered := handle[:i] + string(handle[i]^1) + handle[i+1:]
				_, err := a.Resume(f.Context(), altered)
				f.wantErr(err, redlock.ErrInvalid)
			}
			_, err = a.Resume(f.Context(), handle)
			f.wantErr(err)
		})
	})
	t.Run("a handle whose lock has ended", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			f.admitAll()
			a := f.process(redlock.Config{})
			handle, err := f.mustLock(&a.user, "k").Detach()
			if err != nil {
				f.Fatal(err)
			}
			time.Sleep(11 * time.Second)
			_, err = a.Resume(f.Context(), handle)
			f.wantErr(err, redlock.ErrLost)
		})
	})
}

const (
	shortTTL = time.Minute     // one application's MaxTTL
	longTTL  = 5 * time.Minute // another application's MaxTTL
)

// P6: a node that loses its data also loses the largest MaxTTL of its clients. The other nodes
// still have it.
func TestP6DifferentMaxTTL(t *testing.T) {
	t.Parallel()
	t.Run("the largest counts", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			f.admitAll()
			y := f.process(redlock.Config{TTL: longTTL, NodeTimeout: time.Second})
			f.mustLock(&y.user, "k", redlock.WithoutRenewal())
			y.cut(true, 0, 1, 2)
			f.nodes[0].RestartEmpty()
			f.nodes[1].RestartEmpty()
			x := f.process(redlock.Config{TTL: shortTTL, NodeTimeout: time.Second})
			for range 29 {
				round := f.wantNoVote(f.tryLock(&x.user, "k"))
				if round.Remaining <= 0 || round.Remaining > longTTL {
					f.Errorf("remaining %v, want up to %v", round.Remaining, longTTL)
				}
				time.Sleep(10 * time.Second)
			}
			time.Sleep(11 * time.Second)
			f.wantErr(f.tryLock(&x.user, "k"))
		})
	})
	t.Run("even if the client learns it after the vote", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			f.admitAll()
			y := f.process(redlock.Config{TTL: longTTL, NodeTimeout: time.Second})
			y.cut(true, 1) // Y holds nodes 1 and 3; node 2 never learns its MaxTTL
			ly := f.mustLock(&y.user, "k", redlock.WithoutRenewal())
			y.cut(true, 0, 2)
			f.nodes[0].RestartEmpty()
			z := f.process(redlock.Config{TTL: shortTTL})
			z.cut(true, 1, 2) // Z admits node 1 without knowing Y's MaxTTL
			f.wantNoVote(f.tryLock(&z.user, "k"))
			time.Sleep(shortTTL + time.Second)

			x := f.process(redlock.Config{TTL: shortTTL})
			delayReplies(20*time.Millisecond, f.nodes[2]) // reports the larger MaxTTL after node 1 has voted,
			delayReplies(50*time.Millisecond, f.nodes[1]) // but before node 2 completes a majority
			lx, err := x.TryLock(f.Context(), "k")
			f.wantAtMostOneValid(ly, lx)
			if err == nil {
				f.Fatal("got the lock with the vote of a node that should be quarantined")
			}
			time.Sleep(time.Second)
			if text, there := f.nodes[0].Get("k"); there && strings.Contains(text, "x") {
				f.Errorf("key %s stays on a node without a vote", text)
			}
			f.wantKeys("k", 1)
		})
	})
	void := func(t *testing.T, lostRelease bool) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			f.admitAll()
			y := f.process(redlock.Config{TTL: longTTL})
			y.cut(true, 1, 2, 3) // stores its MaxTTL on nodes 1 and 5
			f.wantNoVote(f.tryLock(&y.user, "other"))
			y.cut(true, 0, 4)
			f.nodes[0].RestartEmpty()
			z := f.process(redlock.Config{TTL: shortTTL})
			z.cut(true, 1, 2, 3, 4)
			f.wantNoVote(f.tryLock(&z.user, "k"))
			time.Sleep(shortTTL + time.Second)

			// For X, node 1 grants the lock, and then node 5 reports the larger MaxTTL. Nodes 2, 3
			// and 4 are a majority without node 1.
			x := f.process(redlock.Config{TTL: shortTTL})
			delayReplies(20*time.Millisecond, f.nodes[4])
			delayReplies(50*time.Millisecond, f.nodes[1:4]...)
			f.nodes[0].OnExec(func(name string, _ []string) { // fails the cleanup
				if name == "release" && lostRelease {
					f.nodes[0].Refuse("OOM no", "release")
				}
			})
			l := f.mustLock(&x.user, "k", redlock.WithoutRenewal())
			time.Sleep(time.Second)
			if _, there := f.nodes[0].Get("k"); there != lostRelease {
				f.Fatalf("node 1 has the key: %v, want %v", there, lostRelease)
			}
			// Nodes 2 and 5 lose their data. Only nodes 3 and 4 are left, and node 1 must not count
			// as the third.
			f.nodes[1].RestartEmpty()
			f.nodes[4].RestartEmpty()
			if err := l.Extend(f.Context()); err == nil {
				f.Error("the extend counted a node that had no vote")
			}
		})
	}
	t.Run("a void vote is released, even if the lock is won", func(t *testing.T) { void(t, false) })
	t.Run("an unreleased void vote never counts in an extend", func(t *testing.T) { void(t, true) })
}

// F2, R3: fencing tokens increase, whichever fencing counters were lost and however wrong the
// clients' clocks are.
func TestF2TokensIncrease(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		cfg := redlock.Config{TTL: 10 * time.Second}
		ahead, right, behind := f.process(cfg), f.process(cfg), f.process(cfg)
		ahead.machine.step(time.Hour)
		behind.machine.step(-time.Hour)
		last, lastHolder := uint64(0), ""
		take := func(p *process, name string) {
			t.Helper()
			l, err := p.Lock(f.withTimeout(time.Minute), "k")
			if err != nil {
				f.Fatalf("%s: %v", name, err)
			}
			if l.Token() <= last {
				f.Errorf("%s: token %d after %s's %d", name, l.Token(), lastHolder, last)
			}
			last, lastHolder = l.Token(), name
			f.wantErr(l.Unlock(f.Context()))
			time.Sleep(time.Millisecond)
		}
		all := func(when string) {
			t.Helper()
			for range 2 {
				take(behind, "behind, "+when)
				take(ahead, "ahead, "+when)
				take(behind, "behind, "+when)
				take(right, "right, "+when)
			}
			take(ahead, "ahead, "+when)
		}
		all("at first")
		for i, n := range f.nodes {
			n.RestartEmpty()
			all(fmt.Sprintf("after node %d lost its data", i+1))
		}
		kept := f.nodes[0].Snapshot()
		all("later")
		for _, n := range f.nodes {
			n.RestartEmpty()
		}
		take(behind, "behind, after all lost their data")
		all("after all lost their data")
		for _, n := range f.nodes {
			n.RestartFromSnapshot(kept)
		}
		take(behind, "behind, after all were restored from a snapshot")
		all("after all were restored from a snapshot")
		for _, n := range f.nodes {
			n.RestartEmpty()
		}
		f.wantErr(behind.Admit(f.Context()))
		take(behind, "behind, after Admit")
		all("after Admit")
		for _, n := range f.nodes {
			flushAll(n)
		}
		take(behind, "behind, after FLUSHALL")
		all("after FLUSHALL")
		time.Sleep(4 * time.Hour) // the fencing counters expire
		for _, n := range f.nodes {
			if _, there := n.HGet("ql:h:k", "token"); there {
				f.Fatal("a fencing counter is still there after four hours")
			}
		}
		take(behind, "behind, after the counters expired")
		all("after the counters expired")
	})
}

// G1: a node that has lost only its script cache keeps voting. Tests with real nodes check that the
// scripts are sent again.
func TestG1LostScriptCacheIsNotDataLoss(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{})
		f.warmUp(&a.user)
		for _, n := range f.nodes {
			n.Refuse("NOSCRIPT No matching script.", "acquire")
		}
		f.wantNoVote(f.tryLock(&a.user, "k"))
		for _, n := range f.nodes {
			n.Refuse("", "acquire")
		}
		began := time.Now()
		f.mustLock(&a.user, "k")
		f.wantTook(began, 0, time.Second)
	})
}

// G2: a failover and a failback happen on the same connection, and no client contacts the interim
// primary. The old primary then has its run ID, its scripts and its old guard record back.
func TestG2FailBackOnTheSameConnection(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		cfg := redlock.Config{TTL: 10 * time.Second}
		a, b := f.process(cfg), f.process(cfg)
		f.warmUp(&a.user)
		f.warmUp(&b.user)
		s1, s2 := f.nodes[0], fakenode.New("interim:6379")
		runID := s1.RunID()
		s2.Demote(s1)
		b.cut(true, 2) // B will need node 1
		a.cut(true, 1)
		la := f.mustLock(&a.user, "k") // nodes 1 and 3; not replicated
		a.cut(true, 0)                 // so renewals do not reach node 1
		s2.Promote()
		s1.Demote(s2)
		s1.Promote()
		if s1.RunID() != runID || s1.Hash("ql:node") == nil {
			f.Fatal("bad setup: node 1 has no guard record, or a new run ID")
		}
		a.cut(false, 0)
		promoted := time.Now()
		for {
			lb, err := b.TryLock(f.Context(), "k")
			f.wantAtMostOneValid(la, lb)
			if err == nil {
				f.Fatal("got the lock while it was held")
			}
			if left := la.Remaining(); left <= 0 {
				break
			}
			time.Sleep(500 * time.Millisecond)
		}
		lb, err := b.Lock(f.withTimeout(time.Minute), "k")
		if err != nil {
			f.Fatal(err)
		}
		if lb.Token() <= la.Token() {
			f.Errorf("token %d after %d", lb.Token(), la.Token())
		}
		f.wantTook(promoted, promotedQuarantine, promotedQuarantine+2*time.Second)
	})
}

// G4: only the guard record in ql:node determines the age of a dataset.
func TestG4OnlyTheGuardRecordDatesADataset(t *testing.T) {
	t.Parallel()
	// A holds the lock on nodes 1 and 3, and node 1 loses its data in one of several ways. B cannot
	// reach node 3, and retries until the quarantine of node 1 ends.
	run := func(t *testing.T, lag time.Duration, lose func(f *fixture, b *process)) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			f.admitAll()
			cfg := redlock.Config{TTL: 10 * time.Second}
			a := f.process(cfg)
			f.warmUp(&a.user)
			time.Sleep(30 * 24 * time.Hour) // all processes are old
			a.cut(true, 1)
			la := f.mustLock(&a.user, "k")
			a.cut(true, 0)
			b := f.process(cfg) // a new process with no history
			b.cut(true, 2)
			lost := time.Now()
			lose(f, b)
			for {
				lb, err := b.TryLock(f.Context(), "k")
				f.wantAtMostOneValid(la, lb)
				if err == nil {
					f.wantTook(lost, cfg.TTL+lag, cfg.TTL+lag+time.Second)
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
		run(t, 0, func(f *fixture, _ *process) { flushAll(f.nodes[0]) })
	})
	t.Run("b: promoted before it got the guard record", func(t *testing.T) {
		run(t, 13*time.Second, func(f *fixture, b *process) {
			s2 := fakenode.New("replica:6379")
			s2.Demote(f.nodes[0])
			flushAll(s2)
			s2.Promote()
			b.addrs[0].pointTo(s2)
		})
	})
	t.Run("c: the address points to another old server", func(t *testing.T) {
		run(t, 0, func(_ *fixture, b *process) { b.addrs[0].pointTo(fakenode.New("old:6379")) })
	})
	t.Run("d: a host that boots with a slow clock and is then stepped", func(t *testing.T) {
		run(t, 0, func(f *fixture, _ *process) {
			f.nodes[0].StepClock(-time.Hour)
			f.nodes[0].RestartEmpty()
			f.nodes[0].StepClock(time.Hour)
		})
	})
}

// A node's address points to another server, which votes, and then back to the old server. The old
// server has lost no data, but does not know what was locked meanwhile.
func TestAddressPointedBackToOldServerIsQuarantined(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		cfg := redlock.Config{TTL: 10 * time.Second}
		a, b := f.process(cfg), f.process(cfg)
		f.warmUp(&a.user)
		f.warmUp(&b.user)
		elsewhere := fakenode.New("elsewhere:6379")
		for _, p := range []*process{a, b} {
			p.addrs[0].pointTo(elsewhere)
			f.warmUp(&p.user)
		}
		time.Sleep(cfg.TTL)
		a.cut(true, 1)
		la := f.mustLock(&a.user, "k", redlock.WithoutRenewal()) // on the other server and node 3
		taken := time.Now()
		for _, p := range []*process{a, b} {
			p.addrs[0].pointTo(f.nodes[0])
		}
		b.cut(true, 2)
		for {
			lb, err := b.TryLock(f.Context(), "k")
			f.wantAtMostOneValid(la, lb)
			if err == nil {
				f.wantTook(taken, cfg.TTL, cfg.TTL+time.Second)
				return
			}
			if time.Since(taken) > time.Minute {
				f.Fatal("bad setup: B never gets the lock")
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// G5: other admissions, at the same time or later, do not change when a node votes.
func TestG5TwoAdmissions(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		for i, n := range f.nodes {
			n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, 10*time.Millisecond))
		}
		var all sync.WaitGroup
		began := time.Now()
		for range 5 {
			p := f.process(redlock.Config{})
			all.Go(func() { f.wantNoVote(f.tryLock(&p.user, "k")) })
		}
		all.Wait()
		time.Sleep(time.Second) // for the nodes that answer after the verdict
		from := make([]string, len(f.nodes))
		for i, n := range f.nodes {
			from[i], _ = n.HGet("ql:node", "from")
		}
		for range 5 {
			time.Sleep(time.Second)
			p := f.process(redlock.Config{})
			f.wantNoVote(f.tryLock(&p.user, "k"))
		}
		for i, n := range f.nodes {
			if got, _ := n.HGet("ql:node", "from"); got != from[i] {
				f.Errorf("node %d votes from %s, and from %s after more admissions", i+1, from[i], got)
			}
		}
		p := f.process(redlock.Config{})
		l, err := p.Lock(f.withTimeout(time.Minute), "k")
		if err != nil {
			f.Fatal(err)
		}
		f.wantTook(began, 10*time.Second, 11*time.Second)
		f.wantHeld(l)
	})
}

// G6: the restart guard's cost in availability.
func TestG6WhatTheGuardCosts(t *testing.T) {
	t.Parallel()
	t.Run("a rolling restart, one node per MaxTTL, costs nothing", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			f.admitAll()
			a, b := f.process(redlock.Config{}), f.process(redlock.Config{})
			held := f.mustLock(&a.user, "held")
			for i := range 300 {
				if i%105 == 50 {
					f.nodes[i/105].Restart()
				}
				l, err := b.Lock(f.withTimeout(time.Second), "k")
				if err != nil {
					f.Fatalf("at %v: %v", time.Duration(i)*100*time.Millisecond, err)
				}
				f.wantErr(l.Unlock(f.Context()))
				time.Sleep(100 * time.Millisecond)
			}
			f.wantHeld(held)
		})
	})
	t.Run("all restart at once: no locks for MaxTTL, and errors say how long", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			f.admitAll()
			a := f.process(redlock.Config{TTL: time.Minute})
			la := f.mustLock(&a.user, "k")
			for _, n := range f.nodes {
				n.RestartEmpty()
			}
			restarted := time.Now()
			f.wantNoVote(f.tryLock(&a.user, "other")) // first contact: the quarantine starts
			time.Sleep(10 * time.Second)
			round := f.wantNoVote(f.tryLock(&a.user, "other"))
			if want := time.Minute - time.Since(restarted); !near(round.Remaining, want) {
				f.Errorf("remaining %v, want %v", round.Remaining, want)
			}
			text := a.log.String()
			l, err := a.Lock(f.withTimeout(5*time.Minute), "k")
			if err != nil {
				f.Fatal(err)
			}
			f.wantTook(restarted, time.Minute, time.Minute+2*time.Second)
			f.wantLost(la)
			if l.Token() <= la.Token() {
				f.Errorf("token %d after %d", l.Token(), la.Token())
			}
			text = strings.TrimPrefix(a.log.String(), text)
			until := restarted.Add(time.Minute).UTC().Format("15:04:0")
			if n := strings.Count(text, "Lock is waiting"); n != 1 || !strings.Contains(text, until) {
				f.Errorf("%d log lines say that Lock is waiting until %s.., want one:\n%s", n, until, text)
			}
		})
	})
	t.Run("a new cluster waits once, unless an operator calls Admit", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			a := f.process(redlock.Config{})
			f.wantNoVote(f.tryLock(&a.user, "k"))
			f.wantErr(a.Admit(f.Context()))
			f.mustLock(&a.user, "k")
			for i, n := range a.Nodes(f.Context()) {
				if n.Err != nil || !n.VotesFrom.IsZero() {
					f.Errorf("node %d: votes from %v, %v; want always", i+1, n.VotesFrom, n.Err)
				}
			}
			b := f.process(redlock.Config{}) // Admit applies to all clients
			f.wantErr(f.tryLock(&b.user, "k"), redlock.ErrHeld)
			f.nodes[0].RestartEmpty() // but not to a later dataset
			f.nodes[1].RestartEmpty()
			f.wantNoVote(f.tryLock(&b.user, "other"))
		})
	})
}

// R5: in the guard record, "since" is when the dataset began and "from" is when the node starts to
// vote. If a node restarts while an admission is in flight, its quarantine may start again.
func TestR5Admissions(t *testing.T) {
	t.Parallel()
	t.Run("Admit does not change since", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			a := f.process(redlock.Config{})
			f.wantNoVote(f.tryLock(&a.user, "k"))
			a.Nodes(f.Context()) // reaches the nodes that the verdict skipped
			since, _ := f.nodes[0].HGet("ql:node", "since")
			time.Sleep(5 * time.Second)
			f.wantErr(a.Admit(f.Context()))
			after, _ := f.nodes[0].HGet("ql:node", "since")
			from, _ := f.nodes[0].HGet("ql:node", "from")
			if after != since || from != "0" {
				f.Errorf("since %s, from %s; want %s, 0", after, from, since)
			}
		})
	})
	t.Run("a late admission never lets the node vote sooner", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			n, old := f.nodes[0], f.nodes[0].ReplicationID()
			n.RestartEmpty()
			other := f.process(redlock.Config{})
			f.wantNoVote(f.tryLock(&other.user, "k"))
			other.Nodes(f.Context()) // reaches the nodes that the verdict skipped
			from, _ := n.HGet("ql:node", "from")
			time.Sleep(3 * time.Second)
			late := &redisnode.Batch{Calls: []redisnode.Call{{Command: nodetest.Admit(
				nodetest.KeysOf("", "k"),
				time.Second, 0, "", nodetest.Dataset{Identity: old, Replicas: "0"})}}}
			if err := n.Exec(f.Context(), late); err != nil || late.Calls[0].Err != nil {
				f.Fatal(err, late.Calls[0].Err)
			}
			f.wantNoVote(f.tryLock(&other.user, "k"))
			other.Nodes(f.Context())
			if id, _ := f.nodes[0].HGet("ql:node", "id"); id != f.nodes[0].ReplicationID() {
				f.Errorf("the guard record is for %s, but the dataset is %s", id, f.nodes[0].ReplicationID())
			}
			if after, _ := f.nodes[0].HGet("ql:node", "from"); after < from {
				f.Errorf("votes from %s after a late admission, before it was %s", after, from)
			}
		})
	})
}

// A node that never allowed INFO has no restart guard, and Nodes reports that. Any other node does
// not vote while INFO fails.
func TestGuardWithoutInfo(t *testing.T) {
	t.Parallel()
	t.Run("refused at first contact: guard off", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			for _, n := range f.nodes {
				n.Refuse("NOPERM this user has no permissions to run the 'info' command", "info")
			}
			a := f.process(redlock.Config{})
			f.mustLock(&a.user, "k")
			for i, n := range a.Nodes(f.Context()) {
				if !n.GuardOff || len(n.Warnings) != 1 {
					f.Errorf("node %d: guard off %v, warnings %q; want true and one", i+1, n.GuardOff, n.Warnings)
				}
			}
			if !strings.Contains(a.log.String(), "the restart guard is off: if it restarts") {
				f.Errorf("not logged:\n%s", a.log)
			}
		})
	})
	t.Run("refused at first contact, with a guard record: no vote", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			f.admitAll()
			for _, n := range f.nodes {
				n.Refuse("NOPERM this user has no permissions to run the 'info' command", "info")
			}
			a := f.process(redlock.Config{})
			f.wantNoVote(f.tryLock(&a.user, "k"))
			f.wantKeys("k", 0)
		})
	})
	t.Run("refused later: no vote until INFO works again", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			f.admitAll()
			a := f.process(redlock.Config{})
			f.warmUp(&a.user)
			for _, text := range []string{"NOPERM no 'info'", "ERR unknown command 'info'", "LOADING"} {
				f.nodes[0].Refuse(text, "info")
				f.nodes[1].Refuse(text, "info")
				for range 3 {
					f.wantNoVote(f.tryLock(&a.user, "k"))
				}
				time.Sleep(time.Second)
				f.wantKeys("k", 0)
				f.nodes[0].Refuse("", "info")
				f.nodes[1].Refuse("", "info")
				f.wantErr(f.mustLock(&a.user, "k").Unlock(f.Context()))
				synctest.Wait()
			}
		})
	})
}

// R7: the answer to an acquire counts only together with the INFO after it.
func TestR7PartialPipelineIsNotAVote(t *testing.T) {
	t.Parallel()
	for lost := range 3 {
		t.Run(fmt.Sprintf("replies=%d", lost), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				f.admitAll()
				a := f.process(redlock.Config{})
				f.warmUp(&a.user)
				for _, n := range f.nodes[:2] {
					n.Faults().BreakReplies(func(of int) int {
						return min(of-1, lost)
					})
				}
				f.wantNoVote(f.tryLock(&a.user, "k"))
				for _, n := range f.nodes {
					n.Faults().Clear()
				}
				time.Sleep(3 * time.Second)
				f.wantKeys("k", 0)
			})
		})
	}
}

// If the nodes lose their data one after another, the holder learns of the loss before another
// client can win.
func TestRestartsOfAMajorityOneByOne(t *testing.T) {
	t.Parallel()
	for _, how := range []struct {
		name string
		lose func(*fakenode.Node, *fakenode.Snapshot)
	}{
		{"empty", func(n *fakenode.Node, _ *fakenode.Snapshot) { n.RestartEmpty() }},
		{"from a snapshot", func(n *fakenode.Node, s *fakenode.Snapshot) { n.RestartFromSnapshot(s) }},
		{"flushed", func(n *fakenode.Node, _ *fakenode.Snapshot) { flushAll(n) }},
	} {
		t.Run(how.name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(f *fixture) {
				f.admitAll()
				a, b := f.process(redlock.Config{}), f.process(redlock.Config{})
				f.warmUp(&a.user)
				var before []*fakenode.Snapshot
				for _, n := range f.nodes {
					before = append(before, n.Snapshot())
				}
				la := f.mustLock(&a.user, "k")
				got := make(chan *redlock.Lock, 1)
				go func() {
					lb, err := b.Lock(f.withTimeout(5*time.Minute), "k")
					if err != nil {
						f.Errorf("B: %v", err)
					}
					f.wantAtMostOneValid(la, lb)
					got <- lb
				}()
				for i, n := range f.nodes {
					time.Sleep(300 * time.Millisecond)
					how.lose(n, before[i])
				}
				lb := <-got
				f.wantLost(la)
				if lb.Token() <= la.Token() {
					f.Errorf("token %d after %d", lb.Token(), la.Token())
				}
				var round *redlock.RoundError
				if losses := a.events.losses(); len(losses) != 1 || !errors.As(losses[0].Err, &round) {
					f.Errorf("losses reported: %v, want one", losses)
				}
			})
		})
	}
}
