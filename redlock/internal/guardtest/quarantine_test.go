package guardtest

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
	"github.com/quorumlock/quorumlock/redlock"
)

// The restart guard's cost in availability.
func TestWhatTheGuardCosts(t *testing.T) {
	t.Parallel()
	t.Run("a rolling restart, one node per MaxTTL, costs nothing", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
			held := f.MustLock(&a.User, "held")
			for i := range 300 {
				if i%105 == 50 {
					f.Nodes[i/105].Restart()
				}
				l, err := b.Lock(f.WithTimeout(time.Second), "k")
				if err != nil {
					f.Fatalf("at %v: %v", time.Duration(i)*100*time.Millisecond, err)
				}
				f.WantErr(l.Unlock(f.Context()))
				time.Sleep(100 * time.Millisecond)
			}
			f.WantHeld(held)
		})
	})
	t.Run("all restart at once: no locks for MaxTTL, and errors say how long", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(redlock.Config{TTL: time.Minute})
			la := f.MustLock(&a.User, "k")
			for _, n := range f.Nodes {
				n.RestartEmpty()
			}
			restarted := time.Now()
			f.WantNoVote(f.TryLock(&a.User, "other")) // first contact: the quarantine starts
			time.Sleep(10 * time.Second)
			round := f.WantNoVote(f.TryLock(&a.User, "other"))
			if want := time.Minute - time.Since(restarted); !fixture.Near(round.Remaining, want) {
				f.Errorf("remaining %v, want %v", round.Remaining, want)
			}
			text := a.Log.String()
			l, err := a.Lock(f.WithTimeout(5*time.Minute), "k")
			if err != nil {
				f.Fatal(err)
			}
			f.WantTook(restarted, time.Minute, time.Minute+2*time.Second)
			f.WantLost(la)
			if l.Token() <= la.Token() {
				f.Errorf("token %d after %d", l.Token(), la.Token())
			}
			text = strings.TrimPrefix(a.Log.String(), text)
			until := restarted.Add(time.Minute).Format("15:04:0")
			if n := strings.Count(text, "Lock is waiting"); n != 1 || !strings.Contains(text, until) {
				f.Errorf("%d log lines say that Lock is waiting until %s.., want one:\n%s", n, until, text)
			}
		})
	})
	t.Run("a new cluster waits once, unless an operator calls Admit", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			a := f.Process(redlock.Config{})
			f.WantNoVote(f.TryLock(&a.User, "k"))
			f.WantErr(a.Admit(f.Context()))
			f.MustLock(&a.User, "k")
			for i, n := range a.Nodes(f.Context()) {
				if n.Err != nil || !n.VotesFrom.IsZero() {
					f.Errorf("node %d: votes from %v, %v; want always", i+1, n.VotesFrom, n.Err)
				}
			}
			b := f.Process(redlock.Config{}) // Admit applies to all clients
			f.WantErr(f.TryLock(&b.User, "k"), redlock.ErrHeld)
			f.Nodes[0].RestartEmpty() // but not to a later dataset
			f.Nodes[1].RestartEmpty()
			f.WantNoVote(f.TryLock(&b.User, "other"))
		})
	})
}

// Other admissions, at the same time or later, do not change when a node votes.
func TestTwoAdmissions(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		for i, n := range f.Nodes {
			n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, 10*time.Millisecond))
		}
		var all sync.WaitGroup
		began := time.Now()
		for range 5 {
			p := f.Process(redlock.Config{})
			all.Go(func() { f.WantNoVote(f.TryLock(&p.User, "k")) })
		}
		all.Wait()
		time.Sleep(time.Second) // for the nodes that answer after the verdict
		from := make([]string, len(f.Nodes))
		for i, n := range f.Nodes {
			from[i], _ = n.HGet("ql:node", "from")
		}
		for range 5 {
			time.Sleep(time.Second)
			p := f.Process(redlock.Config{})
			f.WantNoVote(f.TryLock(&p.User, "k"))
		}
		for i, n := range f.Nodes {
			if got, _ := n.HGet("ql:node", "from"); got != from[i] {
				f.Errorf("node %d votes from %s, and from %s after more admissions", i+1, from[i], got)
			}
		}
		p := f.Process(redlock.Config{})
		l, err := p.Lock(f.WithTimeout(time.Minute), "k")
		if err != nil {
			f.Fatal(err)
		}
		f.WantTook(began, 10*time.Second, 11*time.Second)
		f.WantHeld(l)
	})
}

// In the guard record, "since" is when the dataset began and "from" is when the node starts to
// vote. If a node restarts while an admission is in flight, its quarantine may start again.
func TestAdmissions(t *testing.T) {
	t.Parallel()
	t.Run("Admit does not change since", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			a := f.Process(redlock.Config{})
			f.WantNoVote(f.TryLock(&a.User, "k"))
			a.Nodes(f.Context()) // reaches the nodes that the verdict skipped
			since, _ := f.Nodes[0].HGet("ql:node", "since")
			time.Sleep(5 * time.Second)
			f.WantErr(a.Admit(f.Context()))
			after, _ := f.Nodes[0].HGet("ql:node", "since")
			from, _ := f.Nodes[0].HGet("ql:node", "from")
			if after != since || from != "0" {
				f.Errorf("since %s, from %s; want %s, 0", after, from, since)
			}
		})
	})
	t.Run("a late admission never lets the node vote sooner", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			n, old := f.Nodes[0], f.Nodes[0].ReplicationID()
			n.RestartEmpty()
			other := f.Process(redlock.Config{})
			f.WantNoVote(f.TryLock(&other.User, "k"))
			other.Nodes(f.Context()) // reaches the nodes that the verdict skipped
			from, _ := n.HGet("ql:node", "from")
			time.Sleep(3 * time.Second)
			late := &redisnode.Batch{Calls: []redisnode.Call{{Command: nodetest.Admit(
				nodetest.KeysOf("", "k"),
				time.Second, 0, "", nodetest.Dataset{Identity: old, Replicas: "0"})}}}
			if err := n.Exec(f.Context(), late); err != nil || late.Calls[0].Err != nil {
				f.Fatal(err, late.Calls[0].Err)
			}
			f.WantNoVote(f.TryLock(&other.User, "k"))
			other.Nodes(f.Context())
			if id, _ := f.Nodes[0].HGet("ql:node", "id"); id != f.Nodes[0].ReplicationID() {
				f.Errorf("the guard record is for %s, but the dataset is %s", id,
					f.Nodes[0].ReplicationID())
			}
			if after, _ := f.Nodes[0].HGet("ql:node", "from"); after < from {
				f.Errorf("votes from %s after a late admission, before it was %s", after, from)
			}
		})
	})
}

const (
	shortTTL = time.Minute     // one application's MaxTTL
	longTTL  = 5 * time.Minute // another application's MaxTTL
)

// A node that loses its data also loses the largest MaxTTL of its clients. The other nodes still
// have it.
func TestDifferentMaxTTL(t *testing.T) {
	t.Parallel()
	t.Run("the largest counts", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			y := f.Process(redlock.Config{TTL: longTTL, NodeTimeout: time.Second})
			f.MustLock(&y.User, "k", redlock.WithoutRenewal())
			y.Cut(0, 1, 2)
			f.Nodes[0].RestartEmpty()
			f.Nodes[1].RestartEmpty()
			x := f.Process(redlock.Config{TTL: shortTTL, NodeTimeout: time.Second})
			for range 29 {
				round := f.WantNoVote(f.TryLock(&x.User, "k"))
				if round.Remaining <= 0 || round.Remaining > longTTL {
					f.Errorf("remaining %v, want up to %v", round.Remaining, longTTL)
				}
				time.Sleep(10 * time.Second)
			}
			time.Sleep(11 * time.Second)
			f.WantErr(f.TryLock(&x.User, "k"))
		})
	})
	t.Run("even if the client learns it after the vote", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			y := f.Process(redlock.Config{TTL: longTTL, NodeTimeout: time.Second})
			y.Cut(1) // Y holds nodes 1 and 3; node 2 never learns its MaxTTL
			ly := f.MustLock(&y.User, "k", redlock.WithoutRenewal())
			y.Cut(0, 2)
			f.Nodes[0].RestartEmpty()
			z := f.Process(redlock.Config{TTL: shortTTL})
			z.Cut(1, 2) // Z admits node 1 without knowing Y's MaxTTL
			f.WantNoVote(f.TryLock(&z.User, "k"))
			time.Sleep(shortTTL + time.Second)

			x := f.Process(redlock.Config{TTL: shortTTL})
			fixture.DelayReplies(20*time.Millisecond,
				f.Nodes[2]) // reports the larger MaxTTL after node 1 has voted,
			fixture.DelayReplies(50*time.Millisecond,
				f.Nodes[1]) // but before node 2 completes a majority
			lx, err := x.TryLock(f.Context(), "k")
			f.WantAtMostOneValid(ly, lx)
			if err == nil {
				f.Fatal("got the lock with the vote of a node that should be quarantined")
			}
			time.Sleep(time.Second)
			if text, there := f.Nodes[0].Get("k"); there && strings.Contains(text, "x") {
				f.Errorf("key %s stays on a node without a vote", text)
			}
			f.WantKeys("k", 1)
		})
	})
	t.Run("a void vote never counts in an extend", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			f.AdmitAll()
			y := f.Process(redlock.Config{TTL: longTTL})
			y.Cut(1, 2, 3) // stores its MaxTTL on nodes 1 and 5
			f.WantNoVote(f.TryLock(&y.User, "other"))
			y.Cut(0, 4)
			f.Nodes[0].RestartEmpty()
			z := f.Process(redlock.Config{TTL: shortTTL})
			z.Cut(1, 2, 3, 4)
			f.WantNoVote(f.TryLock(&z.User, "k"))
			time.Sleep(shortTTL + time.Second)

			// For X, node 1 grants the lock, and then node 5 reports the larger MaxTTL. Nodes 2, 3
			// and 4 are a majority without node 1.
			x := f.Process(redlock.Config{TTL: shortTTL})
			fixture.DelayReplies(20*time.Millisecond, f.Nodes[4])
			fixture.DelayReplies(50*time.Millisecond, f.Nodes[1:4]...)
			l := f.MustLock(&x.User, "k", redlock.WithoutRenewal())
			time.Sleep(time.Second)
			if _, there := f.Nodes[0].Get("k"); !there {
				f.Fatal("node 1 lacks the key of its void vote")
			}
			// Nodes 2 and 5 lose their data. Only nodes 3 and 4 are left, and node 1 must not count
			// as the third.
			f.Nodes[1].RestartEmpty()
			f.Nodes[4].RestartEmpty()
			if err := l.Extend(f.Context()); err == nil {
				f.Error("the extend counted a node that had no vote")
			}
		})
	})
}
