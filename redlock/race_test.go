package redlock_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// userWithTrips returns a connected user with the given round trip to each node.
func (f *fixture) userWithTrips(trips ...time.Duration) *user {
	u := f.user(redlock.Config{})
	f.warmUp(u)
	for i, trip := range trips {
		u.links[i].Faults().DelayRequests(fakenode.Fixed(trip / 2))
		u.links[i].Faults().DelayReplies(fakenode.Fixed(trip / 2))
	}
	return u
}

func TestSplitVoteDoesNotWaitForANodeThatIsKnownToBeSlow(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		const near, slow = time.Millisecond, time.Second
		clients := []*redlock.Client{
			f.userWithTrips(near, 2*near, slow).Client, f.userWithTrips(2*near, near, slow).Client}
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
			inBubble(t, 3, func(f *fixture) {
				clients := []*redlock.Client{
					f.userWithTrips(0, far).Client, f.userWithTrips(far, 0).Client,
					f.userWithTrips(far/2, far/2).Client}
				f.nodes[2].Faults().Down(true)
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
			inBubble(t, 3, func(f *fixture) {
				u := f.userWithTrips(trip, trip, refusal)
				f.nodes[2].Set("order", "loser", 10*trip)
				l := f.mustLock(u, "order")
				f.nodes[0].RestartEmpty()
				time.Sleep(2 * redlock.DefaultTTL)
				f.wantHeld(l)
			})
		})
	}
}

func TestRepairAfterARaceDoesNotOutlastTheLock(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.userWithTrips()
		for _, name := range []string{"expires", "released"} {
			f.nodes[2].Set(name, "loser", 500*time.Millisecond)
		}
		f.mustLock(u, "expires", redlock.WithoutRenewal())
		f.wantErr(f.mustLock(u, "released").Unlock(f.Context()))
		time.Sleep(time.Second)
		f.wantKeys("released", 0)
		f.wantKeys("expires", 3)
		repaired, granted := f.nodes[2].TTL("expires"), f.nodes[0].TTL("expires")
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
			inBubble(t, 3, func(f *fixture) {
				u := f.userWithTrips(trip, trip, trip)
				f.nodes[2].Set("order", "loser", trip)
				ahead := time.Now().Add(time.Second).UnixMicro() // so that the voters disagree
				f.nodes[1].SetHash("ql:h:order", map[string]string{"token": fmt.Sprint(ahead)}, time.Hour)
				time.AfterFunc(trip*3/4, func() { fail(f.nodes[0]) })
				began := time.Now()
				f.mustLock(u, "order")
				f.wantTook(began, 2*trip, redlock.DefaultNodeTimeout+10*trip)
			})
		})
	}
}

func TestUnlockSucceedsIfAVoterFailsWhileAContenderHasAnotherNode(t *testing.T) {
	t.Parallel()
	const trip = 4 * time.Millisecond
	for name, fail := range nodeFailures {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(f *fixture) {
				f.nodes[2].Set("order", "contender", time.Minute)
				l := f.mustLock(f.userWithTrips(trip, trip, 2*trip), "order")
				fail(f.nodes[0])
				began := time.Now()
				f.wantErr(l.Unlock(f.Context()))
				f.wantTook(began, trip, 4*trip)
			})
		})
	}
}

// When the majority has answered, a healthy node is still pending beside the silent one.
func TestSplitVoteOnFiveNodesDoesNotWaitForANodeThatIsKnownToBeSilent(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(f *fixture) {
		const trip = 2 * time.Millisecond
		u := f.userWithTrips(trip, trip, trip, 2*trip)
		u.links[4].Faults().Partition(true)
		f.mustLock(u, "earlier")
		time.Sleep(time.Second)
		f.nodes[2].Set("order", "one loser", 3*trip)
		f.nodes[3].Set("order", "another loser", 3*trip)
		began := time.Now()
		f.mustLock(u, "order")
		f.wantTook(began, 3*trip, 10*trip)
	})
}

// Each repair is answered while the next renewal is in flight, which has not asked that node.
func TestRepairThatOverlapsARenewalCountsInTheNext(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.userWithTrips(time.Second, time.Second, time.Second)
		f.nodes[2].Set("order", "loser", redlock.DefaultTTL/3+time.Second)
		l := f.mustLock(u, "order")
		f.nodes[0].Faults().Down(true)
		time.Sleep(2 * redlock.DefaultTTL)
		f.wantHeld(l)
	})
}
