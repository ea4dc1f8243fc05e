package claim

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// The result of an interrupted run has not reached the nodes. The run's replica reports the loss
// if ResendResult returns true, so that must not happen if a scan reports it.
func TestResentResultClosesATickOnlyIfNoScanReportsIt(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct {
		scanned bool
		fault   func(n *network, stop func())
		want    bool
	}{
		"no scan":                {false, func(*network, func()) {}, true},
		"no scan, a longer loss": {false, refuseForAWhile("result"), true},
		"no scan, a shutdown":    {false, stopDuringTheResult, false},
		"a scan":                 {true, func(*network, func()) {}, false},
		"a scan, reads fail":     {true, refuseForAWhile("ticks"), false},
		"a scan, replies lost":   {true, loseRepliesToTheResult, false},
	} {
		t.Run(name, func(t *testing.T) {
			withNetwork(t, func(n *network) {
				runner, scanner := n.replica(ms, ms, ms), n.replica(ms, ms, ms)
				tick := runner.recordedTick(time.Now())
				g := runner.mustWin(n.T, tick)
				accept := n.refuse("result")
				g.RecordResult(jobscript.OutcomeFail, tick.At, time.Second, context.Canceled)
				time.Sleep(70 * time.Second) // until the client no longer retries that write
				accept()
				if scene.scanned {
					scanner.mustClose(n.T, tick, (*LateClaim).CloseLost)
				}
				ctx, stop := context.WithTimeout(n.Context(), time.Minute)
				defer stop()
				scene.fault(n, stop)
				if got := g.ResendResult(ctx, nil); got != scene.want {
					n.Errorf("got %v, want %v", got, scene.want)
				}
			})
		})
	}
}

func refuseForAWhile(script string) func(*network, func()) {
	return func(n *network, _ func()) { time.AfterFunc(2500*ms, n.refuse(script)) }
}

func stopDuringTheResult(n *network, stop func()) {
	n.nodes[0].OnExec(func(script string, _ []string) {
		if script == "result" {
			stop()
		}
	})
}

// The first result replaces the scan's report, so the next read no longer shows that report.
func loseRepliesToTheResult(n *network, _ func()) {
	for _, node := range n.nodes {
		node.OnExec(func(script string, _ []string) {
			if script == "result" {
				node.Faults().LoseReplies(fakenode.Next(1))
				node.OnExec(nil)
			}
		})
	}
}
