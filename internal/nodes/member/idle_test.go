package member

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// A connectedNode is an in-memory node that is checked like a real server.
type connectedNode struct{ *fakenode.Node }

func (connectedNode) Connecting() error { return nil }

func newConnectedGroup(node *fakenode.Node) *Group {
	settings := guard.Settings{Limits: timing.Fixed(time.Minute), MaxTTL: 10 * time.Second,
		Clock: clock.System{}}
	return NewGroup([]redisnode.Node{connectedNode{node}}, settings)
}

// checkOnce runs the health check of the only node, and returns its refusal.
func checkOnce(t *testing.T, g *Group) error {
	t.Helper()
	h := &g.members[0].health
	h.ctx = context.Background()
	refusal, err := h.check()
	if err != nil {
		t.Fatal(err)
	}
	return refusal
}

func TestTrialWritesAreRareUntilTheNodeRefusesSomething(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := fakenode.New("a:1")
		g := newConnectedGroup(node)
		write := []*script.Command{jobcommand.NewBuilder(g.commands).Roster("id", "jobs", time.Minute)}
		for _, step := range []struct {
			name    string
			do      func()
			trials  int
			refuses bool
		}{
			{"the start", func() {}, 1, false},
			{"a write", func() { g.ExecAside(t.Context(), write) }, 1, false},
			{"the interval", func() { time.Sleep(trialInterval) }, 2, false},
			{"a refused write", func() { node.SetFull(true); g.ExecAside(t.Context(), write) }, 3, true},
			{"a refused trial", func() { node.SetFull(false) }, 4, false},
			{"the recovery", func() {}, 4, false},
		} {
			step.do()
			refusal := checkOnce(t, g)
			if got := node.Count("writable"); got != step.trials || (refusal != nil) != step.refuses {
				t.Errorf("after %s: got %d trials and the refusal %v, want %d and %v",
					step.name, got, refusal, step.trials, step.refuses)
			}
		}
	})
}

func TestAWorkerStaysForAMinuteOnceAServerIsHealthy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newConnectedGroup(fakenode.New("a:1"))
		if refusal := checkOnce(t, g); refusal != nil {
			t.Fatal(refusal)
		}
		workerAfter := func(pause time.Duration) string {
			time.Sleep(pause)
			name := make(chan string)
			g.workers.run(func() { name <- goroutineName() })
			return <-name
		}
		a, b, c := workerAfter(0), workerAfter(workerStay-1), workerAfter(workerStay+1)
		if a != b || b == c {
			t.Errorf("got %s, %s and %s, want a new worker only for the last task", a, b, c)
		}
		g.workers.dismiss() // the bubble fails the test if the worker is left
	})
}

func TestAnIdleWorkerDoesNotKeepItsGroupAlive(t *testing.T) {
	t.Parallel()
	collected := func() <-chan struct{} {
		g := newConnectedGroup(fakenode.New("a:1"))
		g.StartHealthChecks()
		g.workers.stay.Store(true)
		g.workers.run(func() { runtime.KeepAlive(g) })
		return g.workers.dismissed
	}()
	for deadline := time.Now().Add(workerStay / 2); time.Now().Before(deadline); {
		runtime.GC()
		select {
		case <-collected:
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
	t.Error("the group was not garbage collected")
}
