package sim

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestOnlyTheStatedRacesAreExcused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		seeded.Conditions
		noWinner, lostWin int64
	}{
		{seeded.Conditions{Fault: seeded.NoFault, Slowdown: slowNetwork}, 0, 0},
		{seeded.Conditions{Fault: seeded.Down}, 0, 0},
		{seeded.Conditions{Fault: seeded.Down, Slowdown: slowNetwork}, 1, 0},
		{seeded.Conditions{Fault: seeded.Slow}, 1, 0},
		{seeded.Conditions{Fault: seeded.Flaps}, 1, 0},
		{seeded.Conditions{Fault: seeded.Flaps, Slowdown: slowNetwork}, 1, 1},
	} {
		c.Replicas = 2
		cl := &cluster{Scenario: &Scenario{Conditions: c.Conditions}, counts: new(Counts)}
		seeded.Simulate(t, 0, func(trace *seeded.Trace) []string {
			cl.checker = newChecker(trace)
			cl.judgeNoWinner(racePrefix + "1")
			cl.judgeLoss("c1", redlock.Event{Name: racePrefix + "2", Err: redlock.ErrLost})
			cl.judgeLoss("c1", redlock.Event{Name: "queue", Err: redlock.ErrLost})
			return nil
		})
		violations := int64(len(cl.checker.report()))
		got := [...]int64{cl.counts.NoWinner.Load(), cl.counts.LostWin.Load(), violations}
		if want := [...]int64{c.noWinner, c.lostWin, 3 - c.noWinner - c.lostWin}; got != want {
			t.Errorf("%s, slower by %v: got the excuses and violations %v, want %v", c.Fault,
				c.Slowdown, got, want)
		}
	}
}

// A seed does not fix the order of goroutines, so only some of its runs need the excuse.
func TestAnExtendBehindOtherRequestsIsExcused(t *testing.T) {
	t.Parallel()
	const seed, runs = 141000075, 200
	var counts Counts
	for run := 0; run < runs && counts.QueuedExtend.Load() == 0; run++ {
		if violations := runScenario(t, NewSlowScenario(seed), &counts); violations != nil {
			t.Fatal(violations)
		}
	}
	if counts.QueuedExtend.Load() == 0 {
		t.Errorf("seed %d does not need the excuse: find another seed, or delete the excuse", seed)
	}
}

func TestAnExtendThatTimesOutAloneIsNotExcused(t *testing.T) {
	t.Parallel()
	failures := seeded.Simulate(t, 0, func(trace *seeded.Trace) []string {
		cl, err := newCluster(NewSlowScenario(0), new(Counts), trace) // with one node
		if err != nil {
			return []string{err.Error()}
		}
		for _, c := range cl.clients {
			defer c.Close()
		}
		holder := cl.clients[0]
		l, err := holder.TryLock(context.Background(), "a")
		if err != nil {
			return []string{err.Error()}
		}
		for range 3 { // these requests end before the call, so they do not hold it up
			if err := l.Extend(context.Background()); err != nil {
				return []string{err.Error()}
			}
		}
		cl.nodes[0].Faults().LoseReplies(fakenode.Always)
		began := time.Now()
		cl.judgeExtend(holder.name, "a", began, l.Extend(context.Background()))
		if got := cl.checker.report(); len(got) != 1 {
			return []string{fmt.Sprintf("got the violations %q, want one", got)}
		}
		return nil
	})
	if failures != nil {
		t.Error(failures)
	}
}

func TestOnlyAGrantAfterARefusalCountsAsACopy(t *testing.T) {
	t.Parallel()
	node := fakenode.New("node1:6379")
	for replies, want := range map[string]bool{"~+": true, "-+": true, "++": false, "+~": false} {
		var seen traffic
		for _, reply := range replies {
			seen.add(fakenode.Executed{Node: node, Script: "acquire", Args: []string{"a", "ql1:c1/x"},
				Reply: string(reply)})
		}
		if got := seen.hasGrantedCopy("a"); got != want {
			t.Errorf("the replies %q: got %t, want %t", replies, got, want)
		}
	}
}
