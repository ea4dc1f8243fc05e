package ticksim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/schedule"
)

// quickJobViolations checks a Locker's job of each second beside a flapping node. lose records
// what has happened to each of its ticks.
func quickJobViolations(t *testing.T, ticks int, lose func(*progressChecker, tickID)) (n int) {
	m := &mix{Use: useNewScheduler, Jobs: 1, Every: time.Second,
		Fault: seeded.Flaps, Trips: []time.Duration{time.Millisecond}}
	seeded.Simulate(t, 0, func(trace *seeded.Trace) []string {
		cl := &cluster{scenario: &scenario{mix: m}, counts: new(counts), trace: trace}
		c := newProgressChecker(cl, nil)
		for range ticks {
			time.Sleep(m.Every)
			c.due = append(c.due, time.Now())
			lose(c, tickID{"job-0", time.Now().UnixMilli()})
		}
		n = len(c.check())
		return nil
	})
	return n
}

func TestOnlyOneTickOfAQuickJobMayStayUndecided(t *testing.T) {
	t.Parallel()
	for ticks, want := range map[int]int{1: 0, 3: 2} {
		got := quickJobViolations(t, ticks, func(c *progressChecker, id tickID) {
			c.answers[id] = slices.Repeat([]hookAnswer{{err: schedule.ErrTickUndecided}}, 3)
		})
		if got != want {
			t.Errorf("%d undecided ticks: got %d violations, want %d", ticks, got, want)
		}
	}
}

func TestTwoHalfCommitsNeedTwoReplicasAndTwoFailures(t *testing.T) {
	t.Parallel()
	a, b := fakenode.New("a:1"), fakenode.New("b:1")
	id := tickID{"job-0", 60_000}
	for name, scene := range map[string]struct {
		nodes []*fakenode.Node // that accept the commits of r1 and r2
		cutAt []time.Duration  // in seconds from the tick, each time for two seconds
		want  *excuse
	}{
		"both":                  {[]*fakenode.Node{a, b}, []time.Duration{-1, 3}, twoHalfCommits},
		"one commit":            {[]*fakenode.Node{a}, []time.Duration{-1, 3}, nil},
		"a replaced commit":     {[]*fakenode.Node{a, a}, []time.Duration{-1, 3}, nil},
		"one failure, in Grace": {[]*fakenode.Node{a, b}, []time.Duration{-3, 3, 11}, nil},
	} {
		m := &mix{Use: useScheduler, Every: 10 * time.Second,
			Fault: seeded.Flaps, Trips: []time.Duration{time.Millisecond}}
		c := newProgressChecker(&cluster{scenario: &scenario{mix: m}}, nil)
		for i, node := range scene.nodes {
			c.onCommit(id, node, fmt.Sprint("r", i+1))
		}
		for _, seconds := range scene.cutAt {
			from := id.time().Add(seconds * time.Second)
			c.flaps = append(c.flaps, seeded.Flap{From: from, To: from.Add(2 * time.Second)})
		}
		if got := c.excuseFor(id); got != scene.want {
			t.Errorf("%s: got the excuse %v, want %v", name, got, scene.want)
		}
	}
}
