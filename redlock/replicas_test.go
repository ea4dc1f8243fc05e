package redlock_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// replicaTTL is the TTL of these tests. promotedQuarantine is how long a promoted replica does not
// vote.
const (
	replicaTTL         = 10 * time.Second
	promotedQuarantine = replicaTTL + 13*time.Second
)

// contest lets both processes try for a lock for d. The holder renews the lock. contest returns
// when each process first and last held it, relative to the start, or -1 for never.
func (r *fixture) contest(d time.Duration, a, b *process) (first, last [2]time.Duration) {
	r.Helper()
	began := time.Now()
	first, last = [2]time.Duration{-1, -1}, [2]time.Duration{-1, -1}
	var locks [2]*redlock.Lock
	for time.Since(began) < d {
		for i, p := range []*process{a, b} {
			if locks[i].Remaining() <= 0 {
				if l, err := p.TryLock(r.Context(), "k"); err == nil {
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
		r.wantAtMostOneValid(locks[:]...)
		if r.Failed() {
			r.FailNow()
		}
		time.Sleep(100 * time.Millisecond)
	}
	return first, last
}

// G3 in docs/protocol-review.md: a replica is promoted while the old primary keeps running, and
// clients reach both.
func TestG3Pairs(t *testing.T) {
	t.Parallel()
	cfg := redlock.Config{TTL: replicaTTL}
	// promoted sets up a node with replicas, uses it, and promotes the first replica.
	promoted := func(r *fixture, replicas, follow int) (a, b *process, s2 *fakenode.Node) {
		r.admitAll()
		a, b = r.process(cfg), r.process(cfg)
		r.nodes[0].ShowReplicas(replicas, 0)
		r.warmUp(&a.user)
		r.warmUp(&b.user)
		r.mustLock(&a.user, "k", redlock.WithoutRenewal())
		s2 = fakenode.New("replica:6379")
		s2.Demote(r.nodes[0])
		s2.Promote()
		s2.ShowReplicas(follow, 0)
		r.nodes[0].ShowReplicas(replicas-1-follow, 0)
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
			inBubble(t, 1, func(r *fixture) {
				old, now, s2 := promoted(r, c.replicas, c.follow)
				now.addrs[0].pointTo(s2)
				const until = 2 * promotedQuarantine
				first, last := r.contest(until, old, now)
				if votes := last[0] > until-time.Second; votes != c.old {
					r.Errorf("the old primary votes in the end: %v, want %v", votes, c.old)
				}
				if !c.old && last[0] > 20*time.Second {
					r.Errorf("the old primary's last lock ended after %v, want 10 s and a TTL at most", last[0])
				}
				if votes := last[1] > until-time.Second; votes != c.now {
					r.Errorf("the promoted server votes in the end: %v, want %v", votes, c.now)
				}
				if c.now && !near(first[1], promotedQuarantine) {
					r.Errorf("the promoted server votes after %v, want %v", first[1], promotedQuarantine)
				}
			})
		})
	}
	t.Run("a holder's key on the promoted server does not count", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 1, func(r *fixture) {
			r.admitAll()
			a, b := r.process(cfg), r.process(cfg)
			r.nodes[0].ShowReplicas(1, 0)
			r.warmUp(&a.user)
			la := r.mustLock(&a.user, "k", redlock.WithoutRenewal())
			time.Sleep(3 * time.Second)
			r.warmUp(&b.user)
			s2 := fakenode.New("replica:6379")
			s2.Demote(r.nodes[0])
			s2.Promote()
			r.nodes[0].ShowReplicas(0, 0)
			a.addrs[0].pointTo(s2)
			var lb *redlock.Lock // from the old primary, after A's key there has expired
			for range 100 {
				if err := la.Extend(r.Context()); err == nil {
					r.Fatal("extended on a server that does not vote")
				}
				if lb, _ = b.TryLock(r.Context(), "k"); lb != nil {
					break
				}
				time.Sleep(100 * time.Millisecond)
			}
			if r.wantAtMostOneValid(la, lb); lb == nil {
				r.Error("bad setup: no client gets the lock")
			}
		})
	})
	t.Run("a replica may restart", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 1, func(r *fixture) {
			r.admitAll()
			a := r.process(cfg)
			r.nodes[0].ShowReplicas(1, 0)
			r.warmUp(&a.user)
			l := r.mustLock(&a.user, "k")
			time.Sleep(5 * time.Second)
			r.nodes[0].ShowReplicas(0, 0)
			time.Sleep(8 * time.Second)
			r.warmUp(&a.user) // it also votes
			r.nodes[0].ShowReplicas(1, 0)
			time.Sleep(time.Minute)
			r.wantHeld(l)
			r.nodes[0].ShowReplicas(0, 0)
			time.Sleep(25 * time.Second)
			r.wantLost(l)
			round := r.wantNoVote(r.tryLock(&a.user, "k"))
			for _, err := range []error{round, a.Nodes(r.Context())[0].Err} {
				if err == nil || !strings.Contains(err.Error(), "its Redis replica does not answer") {
					r.Errorf("got %v, want the missing replica named", err)
				}
			}
			r.wantErr(a.Admit(r.Context())) // it was removed permanently
			r.mustLock(&a.user, "k")
		})
	})
	t.Run("TrustReplicas: a vote without them, and one warning", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 1, func(r *fixture) {
			r.admitAll()
			trusting := cfg
			trusting.TrustReplicas = true
			a := r.process(trusting)
			r.nodes[0].ShowReplicas(1, 0)
			for range 3 {
				r.warmUp(&a.user)
				a.Nodes(r.Context())
			}
			l := r.mustLock(&a.user, "k")
			if n := strings.Count(a.log.String(), "has Redis replicas"); n != 1 {
				r.Errorf("warned %d times, want once:\n%s", n, a.log)
			}
			if warnings := a.Nodes(r.Context())[0].Warnings; len(warnings) != 1 {
				r.Errorf("Nodes: warnings %q, want one", warnings)
			}
			r.nodes[0].ShowReplicas(0, 0)
			time.Sleep(time.Minute)
			r.wantHeld(l)
			r.warmUp(&a.user)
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
			inBubble(t, 1, func(r *fixture) {
				r.admitAll()
				a, b := r.process(redlock.Config{TTL: replicaTTL}), r.process(redlock.Config{TTL: replicaTTL})
				r.warmUp(&b.user)
				l, handed := r.mustLock(&a.user, "k"), r.mustLock(&a.user, "handed")
				r.nodes[0].Restart()
				r.nodes[0].ShowReplicas(replicas, 0)
				synctest.Wait()
				r.wantNoVote(r.tryLock(&b.user, "other"))
				resumed, err := b.Resume(r.Context(), r.detach(handed))
				r.wantErr(err)
				time.Sleep(2 * promotedQuarantine)
				r.wantHeld(l)
				r.wantHeld(resumed)
				r.wantErr(r.tryLock(&b.user, "k"), redlock.ErrHeld)
			})
		})
	}
}

// Nodes reports a node that refuses writes because it has too few replicas.
func TestNodesShowsThatANodeRefusesToWrite(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(r *fixture) {
		r.admitAll()
		a := r.process(redlock.Config{})
		r.nodes[0].ShowReplicas(0, 1)
		if err := a.Nodes(r.Context())[0].Err; err == nil ||
			!strings.Contains(err.Error(), "min-replicas-to-write is 1") {
			r.Errorf("got %v, want the setting", err)
		}
	})
}

// The fencing token of such a lock needs an extra round, in which the node's key must count.
func TestClientLearnsOfAdmitFromAVote(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, func(r *fixture) {
		r.admitAll()
		r.nodes[0].ShowReplicas(1, 0)
		r.nodes[0].Flush()
		cfg := redlock.Config{TTL: replicaTTL}
		a, operator := r.process(cfg), r.process(cfg)
		r.wantErr(r.tryLock(&a.user, "first"), redlock.ErrNoQuorum)
		r.wantErr(operator.Admit(r.Context()))
		r.wantErr(r.tryLock(&a.user, "k"))
	})
}
