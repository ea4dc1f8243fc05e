package ticksim

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestAResultForbidsARepeatUntilTheNodesLoseIt(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		steps []string
		twice int64
	}{
		{[]string{"run", "run"}, 0},
		{[]string{"run", "result", "run"}, 1},
		{[]string{"run", "result", "restart", "run", "run"}, 0},
		{[]string{"run", "result", "restart", "run", "result", "run"}, 1},
	} {
		got := new(counts)
		seeded.Simulate(t, 0, func(trace *seeded.Trace) []string {
			playAttempts(&cluster{scenario: &scenario{nodes: 1, onLocker: true}, counts: got,
				trace: trace, nodes: []*fakenode.Node{fakenode.New("node")}}, tc.steps)
			return nil
		})
		if twice := got.twice.Load(); twice != tc.twice {
			t.Errorf("%v: got %d forbidden repeats, want %d", tc.steps, twice, tc.twice)
		}
	}
}

// playAttempts shows a checker the steps of one tick with RepeatUnfinished. Each run is interrupted,
// so only a stored result forbids the next.
func playAttempts(cl *cluster, steps []string) {
	c := newChecker(cl)
	p := &process{cluster: cl, name: "r0"}
	tick := schedule.Tick{Job: "often", At: time.UnixMilli(1000)}
	h := c.logOf(idOf(tick))
	for _, step := range steps {
		time.Sleep(time.Minute)
		switch step {
		case "run":
			tick.Attempt++
			tick.Token++
			m := commit{"ql1:r0/a", strconv.Itoa(tick.Attempt), tick.Token}
			h.commits = map[commit]uint64{m: 1}
			h.commitTimes = map[commit]time.Time{m: time.Now()}
			end := c.onRunStart(p, newJobConfig(tick.Job, time.Hour, repeating), tick)
			end(context.Canceled)
		case "result":
			result := fmt.Sprintf("%d %d ok 2000 55 ql1:r0/a\n", tick.Token, tick.Attempt)
			c.onResultWrite(0, fakenode.Executed{Node: cl.nodes[0],
				Args: []string{"1000", result, "8 30000", tick.Job}})
		case "restart":
			c.nodeFaults = append(c.nodeFaults,
				fault{from: time.Now(), to: time.Now(), restarts: 1, empty: true})
		}
	}
}
