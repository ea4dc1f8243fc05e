package redlock_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// userWithTrips returns a connected user with the given round trip to each node.
func userWithTrips(f *fixture.Fake, trips ...time.Duration) *fixture.User {
	u := f.User(redlock.Config{})
	f.WarmUp(u)
	for i, trip := range trips {
		u.Links[i].Faults().DelayRequests(fakenode.Fixed(trip / 2))
		u.Links[i].Faults().DelayReplies(fakenode.Fixed(trip / 2))
	}
	return u
}

func TestSplitVoteDoesNotWaitForANodeThatIsKnownToBeSlow(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		const near, slow = time.Millisecond, time.Second
		clients := []*redlock.Client{
			userWithTrips(f, near, 2*near, slow).Client, userWithTrips(f, 2*near, near, slow).Client}
		var stats electionStats
		for _, name := range []string{"first", "second"} {
			stats.runElection(f.T, clients, name)
			time.Sleep(10 * slow)
		}
		if took := stats.timesToWin[1]; took > 20*near {
			f.Errorf("the second race had a winner after %v, want a few round trips of %v", took, near)
		}
	})
}

func TestLosersOfADistantRaceGetErrHeldWhileANodeIsDown(t *testing.T) {
	t.Parallel()
	for _, far := range []time.Duration{200 * time.Millisecond, 400 * time.Millisecond} {
		t.Run(far.String(), func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				clients := []*redlock.Client{
					userWithTrips(f, 0, far).Client, userWithTrips(f, far, 0).Client,
					userWithTrips(f, far/2, far/2).Client}
				f.Nodes[2].Faults().Down(true)
				var stats electionStats
				for i := range 10 {
					stats.runElection(f.T, clients, fmt.Sprint("race ", i))
					time.Sleep(5 * far)
				}
				if stats.split > 0 {
					f.Errorf("%d of 20 losers got ErrNoQuorum, want ErrHeld for all", stats.split)
				}
			})
		})
	}
}

func TestWinnerOfARaceSurvivesARestartBeforeItsFirstRenewal(t *testing.T) {
	t.Parallel()
	const trip = 4 * time.Millisecond
	for name, refusal := range map[string]time.Duration{"early refusal": 0, "late refusal": 2 * trip} {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := userWithTrips(f, trip, trip, refusal)
				f.Nodes[2].Set("order", "loser", 10*trip)
				l := f.MustLock(u, "order")
				f.Nodes[0].RestartEmpty()
				time.Sleep(2 * redlock.DefaultTTL)
				f.WantHeld(l)
			})
		})
	}
}

func TestRepairAfterARaceDoesNotOutlastTheLock(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := userWithTrips(f)
		for _, name := range []string{"expires", "released"} {
			f.Nodes[2].Set(name, "loser", 500*time.Millisecond)
		}
		f.MustLock(u, "expires", redlock.WithoutRenewal())
		f.WantErr(f.MustLock(u, "released").Unlock(f.Context()))
		time.Sleep(time.Second)
		f.WantKeys("released", 0)
		f.WantKeys("expires", 3)
		repaired, granted := f.Nodes[2].TTL("expires"), f.Nodes[0].TTL("expires")
		if repaired > granted {
			f.Errorf("the repaired key has a TTL of %v, want at most %v", repaired, granted)
		}
	})
}

// nodeFailures are the two ways in which a node fails: with an error, and in silence.
var nodeFailures = map[string]func(*fakenode.Node){
	"down":    func(n *fakenode.Node) { n.Faults().Down(true) },
	"cut off": func(n *fakenode.Node) { n.Faults().Partition(true) },
}

func TestRaceHasAWinnerIfAVoterFailsBeforeItStoresTheFencingToken(t *testing.T) {
	t.Parallel()
	const trip = 4 * time.Millisecond
	for name, fail := range nodeFailures {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := userWithTrips(f, trip, trip, trip)
				f.Nodes[2].Set("order", "loser", trip)
				ahead := time.Now().Add(time.Second).UnixMicro() // so that the voters disagree
				f.Nodes[1].SetHash("ql:h:order", map[string]string{"token": fmt.Sprint(ahead)}, time.Hour)
				time.AfterFunc(trip*3/4, func() { fail(f.Nodes[0]) })
				began := time.Now()
				f.MustLock(u, "order")
				f.WantTook(began, 2*trip, redlock.DefaultMinorityWait+10*trip)
			})
		})
	}
}

func TestUnlockSucceedsIfAVoterFailsWhileAContenderHasAnotherNode(t *testing.T) {
	t.Parallel()
	const trip = 4 * time.Millisecond
	for name, fail := range nodeFailures {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				f.Nodes[2].Set("order", "contender", time.Minute)
				l := f.MustLock(userWithTrips(f, trip, trip, 2*trip), "order")
				fail(f.Nodes[0])
				began := time.Now()
				f.WantErr(l.Unlock(f.Context()))
				f.WantTook(began, trip, 4*trip)
			})
		})
	}
}

// When the majority has answered, a healthy node is still pending beside the silent one.
func TestSplitVoteOnFiveNodesDoesNotWaitForANodeThatIsKnownToBeSilent(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		const trip = 2 * time.Millisecond
		u := userWithTrips(f, trip, trip, trip, 2*trip)
		u.Links[4].Faults().Partition(true)
		f.MustLock(u, "earlier")
		time.Sleep(time.Second)
		f.Nodes[2].Set("order", "one loser", 3*trip)
		f.Nodes[3].Set("order", "another loser", 3*trip)
		began := time.Now()
		f.MustLock(u, "order")
		f.WantTook(began, 3*trip, 10*trip)
	})
}

// Each repair is answered while the next renewal is in flight, which has not asked that node.
func TestRepairThatOverlapsARenewalCountsInTheNext(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := userWithTrips(f, time.Second, time.Second, time.Second)
		f.Nodes[2].Set("order", "loser", redlock.DefaultTTL/3+time.Second)
		l := f.MustLock(u, "order")
		f.Nodes[0].Faults().Down(true)
		time.Sleep(2 * redlock.DefaultTTL)
		f.WantHeld(l)
	})
}

// The loser has yielded on a near node. On the far node, its release is still behind its request.
func TestRaceHasAWinnerIfALateNodeStillHasTheKeyOfALoser(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		const near, far = 2 * time.Millisecond, 100 * time.Millisecond
		u := userWithTrips(f, near, near, far)
		f.Nodes[1].Set("order", "loser", 2*near)
		f.Nodes[2].Set("order", "loser", 2*far)
		began := time.Now()
		f.MustLock(u, "order")
		f.WantTook(began, far, far+3*near)
	})
}

// The second request takes the loser's node. Other contenders then see this one as the holder.
func TestRaceHasAWinnerIfTheSecondAnswerOfANearNodeIsSlower(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		const near, far = 2 * time.Millisecond, 5 * time.Millisecond
		u := userWithTrips(f, near, near, far)
		f.Nodes[1].Set("order", "loser", 2*near)
		f.Nodes[2].Set("order", "loser", 2*far)
		time.AfterFunc(2*near, func() { u.Links[1].Faults().DelayReplies(fakenode.Fixed(4 * far)) })
		f.MustLock(u, "order")
	})
}

func TestLockThatIsHeldWithALateNodeGivesErrHeld(t *testing.T) {
	t.Parallel()
	const near, far = 2 * time.Millisecond, 100 * time.Millisecond
	for name, tc := range map[string]struct {
		meanwhile func(*fakenode.Node) // happens to the holder's near node
		within    time.Duration
	}{
		"no fault": {func(*fakenode.Node) {}, far + near},
		"handover": {func(n *fakenode.Node) { n.Set("order", "next", time.Minute) }, far + near},
		"down":     {nodeFailures["down"], far + near},
		"cut off":  {nodeFailures["cut off"], far + redlock.DefaultMinorityWait},
	} {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := userWithTrips(f, near, near, far)
				f.Nodes[1].Set("order", "holder", time.Minute)
				f.Nodes[2].Set("order", "holder", time.Minute)
				time.AfterFunc(far/2, func() { tc.meanwhile(f.Nodes[1]) })
				began := time.Now()
				err := f.TryLock(u, "order")
				f.WantErr(err, redlock.ErrHeld)
				if got := f.RoundError(err).Holder; got != "holder" {
					f.Errorf("Holder = %q, want %q", got, "holder")
				}
				f.WantTook(began, far, tc.within)
			})
		})
	}
}

func TestDeadlineJustAfterALateNodeHasNamedTheHolderGivesErrHeld(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		const near, far = 20 * time.Millisecond, 90 * time.Millisecond
		u := userWithTrips(f, near, near, far)
		f.Nodes[1].Set("order", "holder", time.Minute)
		f.Nodes[2].Set("order", "holder", time.Minute)
		_, err := u.TryLock(f.WithTimeout(far+near/2), "order")
		f.WantErr(err, redlock.ErrHeld)
	})
}

// Two renewals wait for the silent voter. The first would repair the loser's node too late.
func TestWinnerOfARaceSurvivesAFlappingVoterIfTheLoserYieldsLate(t *testing.T) {
	t.Parallel()
	const trip, ttl = 700 * time.Millisecond, redlock.DefaultTTL
	for _, yields := range []time.Duration{ttl * 3 / 10, ttl / 3, ttl * 4 / 10} {
		t.Run(yields.String(), func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := userWithTrips(f, 0, trip, trip)
				f.Nodes[2].Set("order", "loser", trip+yields)
				time.AfterFunc(ttl/4, func() { u.Cut(0) })
				time.AfterFunc(ttl/2, func() { u.Heal(0) })
				time.AfterFunc(ttl*6/10, func() { u.Cut(0) })
				l := f.MustLock(u, "order")
				time.Sleep(2 * ttl)
				f.WantHeld(l)
			})
		})
	}
}

// A repair with the rest of the first TTL would displace the one that Extend sends.
func TestExtendGivesTheNodeOfALoserAFullTTL(t *testing.T) {
	t.Parallel()
	const trip, ttl = 100 * time.Millisecond, redlock.DefaultTTL
	for at := ttl/3 + trip; at < ttl/2; at += trip / 4 {
		t.Run(at.String(), func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := userWithTrips(f, trip, trip, trip)
				began := time.Now()
				f.Nodes[2].Set("order", "loser", at)
				l := f.MustLock(u, "order", redlock.WithoutRenewal())
				time.Sleep(at - time.Since(began))
				f.WantErr(l.Extend(f.Context()))
				time.Sleep(ttl * 7 / 10) // past the first TTL, and before the lock confirms its keys
				f.WantKeys("order", 3)
			})
		})
	}
}

// The release of each turn reaches the near node long before the far one, which splits the votes.
func TestWaitersTakeTurnsBesideAFailedAndADistantNode(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		const far, work, trips = 150 * time.Millisecond, 10 * time.Millisecond, 200
		var users []*fixture.User
		for range 5 {
			users = append(users, userWithTrips(f, far, time.Millisecond))
		}
		f.Nodes[2].Faults().Down(true)
		ctx := f.WithTimeout(trips * far)
		var turns atomic.Int64
		var all sync.WaitGroup
		for i, u := range users {
			all.Go(func() {
				for u.Do(ctx, "account", fixture.WorkFor(work)) == nil {
					turns.Add(1)
					time.Sleep(time.Duration(2*i+1) * work)
				}
			})
		}
		all.Wait()
		if got, want := turns.Load(), int64(trips*7/10); got < want {
			f.Errorf("got %d turns in %d round trips, want at least %d", got, trips, want)
		}
	})
}
