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
