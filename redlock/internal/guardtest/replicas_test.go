package guardtest

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// replicaTTL is the TTL of these tests. promotedQuarantine is how long a promoted replica does not
// vote.
const (
	replicaTTL         = 10 * time.Second
	promotedQuarantine = replicaTTL + 13*time.Second
)

// runContest lets both processes try for a lock for d. The holder renews the lock. contest returns
// when each process first and last held it, relative to the start, or -1 for never.
func runContest(
	f *fixture.Fake, d time.Duration, a, b *fixture.Process,
) (first, last [2]time.Duration) {
	f.Helper()
	began := time.Now()
	first, last = [2]time.Duration{-1, -1}, [2]time.Duration{-1, -1}
	var locks [2]*redlock.Lock
	for time.Since(began) < d {
		for i, p := range []*fixture.Process{a, b} {
			if locks[i].Remaining() <= 0 {
				if l, err := p.TryLock(f.Context(), "k"); err == nil {
					locks[i] = l
				}
			}
			if locks[i].Remaining() > 0 {
				last[i] = time.Since(began)
				if first[i] < 0 {
					first[i] = last[i]
				}
			}
		}
		f.WantAtMostOneValid(locks[:]...)
		if f.Failed() {
			f.FailNow()
		}
		time.Sleep(100 * time.Millisecond)
	}
	return first, last
}

// A replica is promoted while the old primary keeps running, and clients reach both.
func TestPrimaryAndReplicaPairs(t *testing.T) {
	t.Parallel()
	cfg := redlock.Config{TTL: replicaTTL}
	// promoted sets up a node with replicas, uses it, and promotes the first replica.
	promoted := func(f *fixture.Fake, replicas, follow int) (a, b *fixture.Process,
		s2 *fakenode.Node) {
		f.AdmitAll()
		a, b = f.Process(cfg), f.Process(cfg)
		f.Nodes[0].ShowReplicas(replicas, 0)
		f.WarmUp(&a.User)
		f.WarmUp(&b.User)
		f.MustLock(&a.User, "k", redlock.WithoutRenewal())
		s2 = fakenode.New("replica:6379")
		s2.Demote(f.Nodes[0])
		s2.Promote()
		s2.ShowReplicas(follow, 0)
		f.Nodes[0].ShowReplicas(replicas-1-follow, 0)
		return a, b, s2
	}
	for _, c := range []struct {
		name             string
		replicas, follow int
		old, now         bool // which of the two servers votes in the end
	}{
		{"a pair: the promoted replica takes over", 1, 0, false, true},
		{"one of three servers is promoted: the other two keep voting", 2, 0, true, false},
		{"two of three servers split off", 2, 1, false, true},
		{"two against two: neither side votes", 3, 1, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				old, now, s2 := promoted(f, c.replicas, c.follow)
				now.Addrs[0].PointTo(s2)
				const until = 2 * promotedQuarantine
				first, last := runContest(f, until, old, now)
				if votes := last[0] > until-time.Second; votes != c.old {
					f.Errorf("the old primary votes in the end: %v, want %v", votes, c.old)
				}
				if !c.old && last[0] > 20*time.Second {
					f.Errorf("the old primary's last lock ended after %v, want 10 s and a TTL at most", last[0])
				}
				if votes := last[1] > until-time.Second; votes != c.now {
					f.Errorf("the promoted server votes in the end: %v, want %v", votes, c.now)
				}
				if c.now && !fixture.Near(first[1], promotedQuarantine) {
					f.Errorf("the promoted server votes after %v, want %v", first[1], promotedQuarantine)
				}
			})
		})
	}
	t.Run("a holder's key on the promoted server does not count", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			f.AdmitAll()
			a, b := f.Process(cfg), f.Process(cfg)
			f.Nodes[0].ShowReplicas(1, 0)
			f.WarmUp(&a.User)
			la := f.MustLock(&a.User, "k", redlock.WithoutRenewal())
			time.Sleep(3 * time.Second)
			f.WarmUp(&b.User)
			s2 := fakenode.New("replica:6379")
			s2.Demote(f.Nodes[0])
			s2.Promote()
			f.Nodes[0].ShowReplicas(0, 0)
			a.Addrs[0].PointTo(s2)
			var lb *redlock.Lock // from the old primary, after A's key there has expired
			for range 100 {
				if err := la.Extend(f.Context()); err == nil {
					f.Fatal("extended on a server that does not vote")
				}
				if lb, _ = b.TryLock(f.Context(), "k"); lb != nil {
					break
				}
				time.Sleep(100 * time.Millisecond)
			}
			if f.WantAtMostOneValid(la, lb); lb == nil {
				f.Error("bad setup: no client gets the lock")
			}
		})
	})
	t.Run("a replica may restart", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(cfg)
			f.Nodes[0].ShowReplicas(1, 0)
			f.WarmUp(&a.User)
			l := f.MustLock(&a.User, "k")
			time.Sleep(5 * time.Second)
			f.Nodes[0].ShowReplicas(0, 0)
			time.Sleep(8 * time.Second)
			f.WarmUp(&a.User) // it also votes
			f.Nodes[0].ShowReplicas(1, 0)
			time.Sleep(time.Minute)
			f.WantHeld(l)
			f.Nodes[0].ShowReplicas(0, 0)
			time.Sleep(25 * time.Second)
			f.WantLost(l)
			round := f.WantNoVote(f.TryLock(&a.User, "k"))
			for _, err := range []error{round, a.Nodes(f.Context())[0].Err} {
				if err == nil || !strings.Contains(err.Error(), "its Redis replica does not answer") {
					f.Errorf("got %v, want the missing replica named", err)
				}
			}
			f.WantErr(a.Admit(f.Context())) // it was removed permanently
			f.MustLock(&a.User, "k")
		})
	})
	t.Run("TrustReplicas: a vote without them, and one warning", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			f.AdmitAll()
			trusting := cfg
			trusting.TrustReplicas = true
			a := f.Process(trusting)
			f.Nodes[0].ShowReplicas(1, 0)
			for range 3 {
				f.WarmUp(&a.User)
				a.Nodes(f.Context())
			}
			l := f.MustLock(&a.User, "k")
			if n := strings.Count(a.Log.String(), "has Redis replicas"); n != 1 {
				f.Errorf("warned %d times, want once:\n%s", n, a.Log)
			}
			if warnings := a.Nodes(f.Context())[0].Warnings; len(warnings) != 1 {
				f.Errorf("Nodes: warnings %q, want one", warnings)
			}
			f.Nodes[0].ShowReplicas(0, 0)
			time.Sleep(time.Minute)
			f.WantHeld(l)
			f.WarmUp(&a.User)
		})
	})
}

// A held key proves that the node still has the lock, provided that no other server can have a
// copy. A lock on one node therefore survives a restart with data, and the arrival of the node's
// first replica.
func TestLockSurvivesARestartWithData(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{0, 1} {
		t.Run(fmt.Sprintf("then it has %d replicas", replicas), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				f.AdmitAll()
				a, b := f.Process(redlock.Config{TTL: replicaTTL}),
					f.Process(redlock.Config{TTL: replicaTTL})
				f.WarmUp(&b.User)
				l, handed := f.MustLock(&a.User, "k"), f.MustLock(&a.User, "handed")
				f.Nodes[0].Restart()
				f.Nodes[0].ShowReplicas(replicas, 0)
				synctest.Wait()
				f.WantNoVote(f.TryLock(&b.User, "other"))
				resumed, err := b.Resume(f.Context(), f.Detach(handed))
				f.WantErr(err)
				time.Sleep(2 * promotedQuarantine)
				f.WantHeld(l)
				f.WantHeld(resumed)
				f.WantErr(f.TryLock(&b.User, "k"), redlock.ErrHeld)
			})
		})
	}
}

// Nodes reports a node that refuses writes because it has too few replicas.
func TestNodesShowsThatANodeRefusesToWrite(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		f.Nodes[0].ShowReplicas(0, 1)
		if err := a.Nodes(f.Context())[0].Err; err == nil ||
			!strings.Contains(err.Error(), "min-replicas-to-write is 1") {
			f.Errorf("got %v, want the setting", err)
		}
	})
}

// The in-memory node also ignores min-replicas-to-write in scripts.
func TestTheClientEnforcesMinReplicasWhereScriptsIgnoreIt(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"5.0.14", "6.0.9", "6.0.16", "6.2.0", "6.2.6"} {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			n := f.Nodes[0]
			n.SetServerConfig(fakenode.ServerConfig{Version: version})
			n.ShowReplicas(0, 1)
			a := f.Process(redlock.Config{})
			wantStopFor(f.T, a.Client, "min-replicas-to-write is not met")
			if n.Hash("ql:node") != nil {
				f.Errorf("%s: the quarantine has begun without enough Redis replicas", version)
			}
			n.ShowReplicas(1, 1)
			wantResumed(f.T, a.Client)
			n.ShowReplicas(0, 1)
			f.WantNoVote(f.TryLock(&a.User, "k"))
		})
	}
}

// The fencing token of such a lock needs an extra round, in which the node's key must count.
func TestClientLearnsOfAdmitFromAVote(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 2, func(f *fixture.Fake) {
		f.AdmitAll()
		f.Nodes[0].ShowReplicas(1, 0)
		f.Nodes[0].Flush()
		cfg := redlock.Config{TTL: replicaTTL}
		a, operator := f.Process(cfg), f.Process(cfg)
		f.WantErr(f.TryLock(&a.User, "first"), redlock.ErrNoQuorum)
		f.WantErr(operator.Admit(f.Context()))
		f.WantErr(f.TryLock(&a.User, "k"))
	})
}
