package schedule

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/redlock"
)

// init gives package status access to a Scheduler without adding to the public API.
func init() {
	bridge.OpenScheduler = func(scheduler any) bridge.Scheduler {
		s, _ := scheduler.(*Scheduler)
		if s == nil || s.access.Engine == nil {
			return bridge.Scheduler{}
		}
		v := statusView{s}
		return bridge.Scheduler{
			Access: s.access, Shared: &s.shared, Job: v.settings, RunNow: v.runNow,
			LocalState: v.localState, Uptime: v.uptime, Now: v.now, State: v.state,
		}
	}
}

// A statusView implements the functions of bridge.Scheduler.
type statusView struct{ s *Scheduler }

func (v statusView) now() time.Time { return v.s.clock.Now().In(v.s.location) }

func (v statusView) state() (started, shutDown bool) {
	state := v.s.currentState()
	return state != stateNew, state == stateShutDown
}

func (v statusView) uptime() time.Duration {
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	if v.s.state == stateNew {
		return 0
	}
	return v.s.access.Clock.Now().Since(v.s.startedAt)
}

func (v statusView) settings(name string) (bridge.Job, bool) {
	j := v.s.findJob(name)
	if j == nil {
		return bridge.Job{}, false
	}
	settings := bridge.Job{Next: j.handle.upcoming(3), Grace: j.ticks.MaxGrace(),
		Overlaps: j.claimer.AllowOverlap, Attempts: j.claimer.MaxAttempts,
		CatchUp: j.recovery.CatchUp.Last}
	if len(settings.Next) > 1 {
		settings.Grace = j.ticks.Tick(settings.Next[0], settings.Next[1]).Grace
	}
	if j.ticks.Recorder != nil {
		settings.History = j.ticks.Recorder.History()
	}
	return settings, true
}

func (v statusView) runNow(name string) error {
	j := v.s.findJob(name)
	if j == nil {
		return fmt.Errorf("schedule: RunNow %q: %w", name, invalid("there is no such job"))
	}
	return j.handle.RunNow()
}

func (v statusView) localState(name string) bridge.LocalState {
	if j := v.s.findJob(name); j != nil {
		return j.local.get()
	}
	return bridge.LocalState{}
}

// localState keeps what the status page shows of a job but the nodes do not store: the result of
// the last manual run, and the nodes that did not vote on the last undecided tick.
type localState struct {
	mu    sync.Mutex // guards state
	state bridge.LocalState
}

func (l *localState) get() bridge.LocalState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// runEnded is called after each run.
func (l *localState) runEnded(e TickEvent) {
	if !e.Tick.Manual {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	end := e.Tick.At.Add(e.Late + e.Took)
	l.state.ManualRun = bridge.ManualRun{At: e.Tick.At, Ended: end, Ran: true, Took: e.Took, Err: e.Err}
	if e.Err == nil {
		l.state.Succeeded = end
	}
}

// skipped is called for each tick or manual run that this replica does not run.
func (l *localState) skipped(tick Tick, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if tick.Manual {
		l.state.ManualRun = bridge.ManualRun{At: tick.At, Ended: tick.At, Err: err}
		return
	}
	round, ok := errors.AsType[*redlock.RoundError](err)
	if ok && len(round.Errs) > round.Nodes-round.Quorum {
		l.state.QuorumFailure = bridge.QuorumFailure{At: tick.At}
		for _, e := range round.Errs {
			l.state.QuorumFailure.Nodes = append(l.state.QuorumFailure.Nodes, e.Node)
		}
	}
}
