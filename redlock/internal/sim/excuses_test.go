package sim

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestOnlyTheStatedRacesAreExcused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fault             seeded.Fault // of the last node
		slowdown          time.Duration
		replies           string // of each node
		noWinner, lostWin int64
	}{
		{seeded.NoFault, slowNetwork, "+-+", 0, 0},
		{seeded.Down, 0, "+-", 0, 0},
		{seeded.Down, slowNetwork, "+-", 1, 0},
		{seeded.Slow, 0, "+-+", 1, 0},
		{seeded.Flaps, 0, "+-+", 1, 0},
		{seeded.Flaps, slowNetwork, "+-+", 1, 1},
		{seeded.Flaps, slowNetwork, "++-", 0, 0},
		{seeded.Flaps, slowNetwork, "+", 0, 0},
		{seeded.Flaps, slowNetwork, "", 0, 0},
	} {
		conditions := seeded.Conditions{Replicas: 2, Fault: c.fault, Slowdown: c.slowdown,
			Minority: []int{2}, Trips: []time.Duration{time.Millisecond}}
		cl := &cluster{Scenario: &Scenario{Nodes: 3, Conditions: conditions}, counts: new(Counts)}
		for node, reply := range c.replies {
			cl.traffic.add(node, acquireOf(racePrefix, reply))
			cl.traffic.add(node, acquireOf("queue", reply))
		}
		seeded.Simulate(t, 0, func(trace *seeded.Trace) []string {
			cl.checker = newChecker(trace)
			cl.judgeNoWinner(racePrefix)
			cl.judgeLoss("c1", redlock.Event{Name: racePrefix, Err: redlock.ErrLost})
			cl.judgeLoss("c1", redlock.Event{Name: "queue", Err: redlock.ErrLost})
			return nil
		})
		violations := int64(len(cl.checker.report()))
		got := [...]int64{cl.counts.NoWinner.Load(), cl.counts.LostWin.Load(), violations}
		if want := [...]int64{c.noWinner, c.lostWin, 3 - c.noWinner - c.lostWin}; got != want {
			t.Errorf("%s, slower by %v, replies %q: got the excuses and violations %v, want %v",
				c.fault, c.slowdown, c.replies, got, want)
		}
	}
}

func TestOnlyALateMajorityLeavesARaceSplit(t *testing.T) {
	t.Parallel()
	conditions := seeded.Conditions{Trips: []time.Duration{slowNetwork}}
	cl := &cluster{Scenario: &Scenario{Nodes: 3, NodeTimeout: time.Second, Conditions: conditions}}
	split := bid{began: time.Now(), granted: 0b001, refused: 0b010}
	for after, want := range map[time.Duration]bool{slowNetwork: false, 5 * slowNetwork: true} {
		cl.traffic.bids = map[string][]bid{"a": {split, {began: split.began.Add(after), granted: 0b011}}}
		if got := cl.stayedSplit("a"); got != want {
			t.Errorf("a majority after %v: got %t, want %t", after, got, want)
		}
	}
}

func TestOnlyAMajorityWithAFailingNodeMayLookHeld(t *testing.T) {
	t.Parallel()
	cl := &cluster{Scenario: &Scenario{Nodes: 3, Conditions: seeded.Conditions{Minority: []int{2}}}}
	for granted, want := range map[vote.Set]bool{0b101: true, 0b011: false, 0b100: false} {
		cl.traffic.bids = map[string][]bid{"a": {{granted: granted}}}
		if got := cl.lookedHeld("a"); got != want {
			t.Errorf("granted by %03b: got %t, want %t", granted, got, want)
		}
	}
}

// acquireOf returns an acquire of the client c1.
func acquireOf(name string, reply rune) fakenode.Executed {
	return fakenode.Executed{Script: "acquire", Args: []string{name, "ql1:c1/x"}, Reply: string(reply)}
}

func TestOnlyAGrantAfterARefusalCountsAsACopy(t *testing.T) {
	t.Parallel()
	for replies, want := range map[string]bool{"~+": true, "-+": true, "++": false, "+~": false} {
		var seen traffic
		for _, reply := range replies {
			seen.add(0, acquireOf("a", reply))
		}
		if got := seen.hasGrantedCopy("a"); got != want {
			t.Errorf("the replies %q: got %t, want %t", replies, got, want)
		}
	}
}
