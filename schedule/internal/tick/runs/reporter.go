package runs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/ticklog"
)

// A Reporter reports the ticks of one scheduler that did not run, or did not finish. Set its
// exported fields before the first call. Its methods may then be called concurrently.
type Reporter struct {
	Observer Observer
	Log      *ticklog.Log
	Calls    Inflight // of Observer.Missed; close it only after the last claim has ended

	mu     sync.Mutex               // guards latest
	latest map[string]chan struct{} // by job: closed when its latest call has returned
}

// NotRun reports why this replica does not run a tick that c has claimed.
func (r *Reporter) NotRun(c *claim.Claimer, tick Tick, err error) {
	switch {
	case !tick.Manual && c.Access.AwaitsNewNodes(err):
		r.Log.BeforeStart(tick.Job, tick.At, err)
	case errors.Is(err, claim.ErrTickOverlap) && c.MetLongRun(tick.At):
		r.Log.SkippedByLongRun(tick.Job, tick.At, err)
	default:
		r.Log.NotRun(tick.Job, tick.At, err)
	}
	if errors.Is(err, claim.ErrTickWaits) { // this replica may still run it
		return
	}
	if !tick.Manual {
		c.Causes.NoteQuorumFailure(tick.At, err)
	}
	r.Observer.Skipped(Event{Tick: tick, Err: err})
}

// Closed reports the ticks that a scan has closed as missed or lost. It does not block.
func (r *Reporter) Closed(sp *spec.Spec, report *recovery.Report) {
	tick := Tick{Job: report.Job, At: report.Last, Attempt: report.Attempt, Manual: report.Manual,
		Rerun: report.Rerun, Local: sp.Local(report.Last), Offset: report.Offset,
		OneTime: sp.IsOneTime()}
	r.missed(report.First, Event{Tick: tick, Earlier: report.Count - 1, Err: report})
}

// missed reports the ticks from first to that of the event.
func (r *Reporter) missed(first time.Time, e Event) {
	switch {
	case r.Observer.WantsMissed():
		r.callMissed(e)
	case errors.Is(e.Err, recovery.ErrTickLost):
		r.Log.Lost(e.Tick.Job, first, e.Tick.At, e.Earlier+1, e.Err)
	default:
		r.Log.Missed(e.Tick.Job, first, e.Tick.At, e.Earlier+1, e.Err)
	}
}

// callMissed calls the Observer in a new goroutine, because a scan holds the claim lock and has
// other jobs to check. Calls for one job keep their order.
func (r *Reporter) callMissed(e Event) {
	previous, done := r.joinQueue(e.Tick.Job)
	r.Calls.Enter()
	go func() {
		defer r.Calls.Leave()
		defer done()
		if previous != nil {
			<-previous
		}
		r.Observer.Missed(e)
	}()
}

// joinQueue adds a call for a job. previous is nil, or is closed when the call may start.
func (r *Reporter) joinQueue(job string) (previous <-chan struct{}, done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest == nil {
		r.latest = make(map[string]chan struct{})
	}
	own := make(chan struct{})
	previous = r.latest[job]
	r.latest[job] = own
	return previous, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		close(own)
		if r.latest[job] == own {
			delete(r.latest, job)
		}
	}
}

// AwaitCalls waits until the calls of Observer.Missed that have begun so far have returned, or ctx
// ends. It returns the jobs whose calls are left.
func (r *Reporter) AwaitCalls(ctx context.Context) (left []string) {
	r.mu.Lock()
	calls := maps.Clone(r.latest)
	r.mu.Unlock()
	for _, done := range calls {
		select {
		case <-done:
		case <-ctx.Done():
			r.mu.Lock()
			defer r.mu.Unlock()
			return slices.Sorted(maps.Keys(r.latest))
		}
	}
	return nil
}
