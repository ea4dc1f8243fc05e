package schedule

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/ticklog"
)

// An Observer receives the tick events of this replica, for metrics and logs. Any field may be nil.
//
// Started, Ended and Skipped are called synchronously and concurrently, so they must return
// quickly. Shutdown waits for Skipped even after its context has ended. A panic in Started counts
// as a panic of the run; a panic in any other function ends the process.
type Observer struct {
	Started func(TickEvent) // a run starts
	Ended   func(TickEvent) // a run has ended; Err is its error, its panic, or the loss of its lock
	Skipped func(TickEvent) // this replica does not run a tick; Err says why, see ErrTickTaken

	// Missed is called some time after Grace if no replica ran a tick, or if its run has no result.
	// Err matches ErrTickMissed or ErrTickLost. One replica reports each such tick, as its own event
	// or in the Earlier count of a later one. If Missed is nil, the replica logs a warning instead.
	//
	// Reports are best effort; see docs/guarantees.md. They need the job's schedule on the nodes, so
	// keep a replica up for a minute after a deploy or a loss of data, and do not restart all
	// replicas while Redis is down.
	//
	// Missed may block. Only later calls for the same job wait for it, and Shutdown until its
	// context ends.
	Missed func(TickEvent)
}

// A TickEvent describes what happened to a tick. Comments name the events that set a field.
type TickEvent struct {
	Tick  Tick          // has no Token in Skipped
	Votes int           // nodes that had granted the claim when it was won
	Claim time.Duration // Started, Ended: time from the first message to the commit
	Late  time.Duration // Started, Ended: time from the scheduled time to the start of the run
	Took  time.Duration // Ended: duration of the run
	Err   error         // Ended, Skipped, Missed

	// Earlier is set in Missed. It counts earlier ticks of the job that were missed or lost in the
	// same way and get no event of their own. If there were thousands, the count may be too low.
	Earlier int

	// Retries is set in Ended. It counts the calls of the job's function after the first; see
	// WithRetry. Tick is the same as in Started, so its Retry is 0.
	Retries int
}

func (o *Observer) started(e TickEvent) {
	if o != nil && o.Started != nil {
		o.Started(e)
	}
}

func (o *Observer) ended(e TickEvent) {
	if o != nil && o.Ended != nil {
		o.Ended(e)
	}
}

func (o *Observer) skipped(e TickEvent) {
	if o != nil && o.Skipped != nil {
		o.Skipped(e)
	}
}

// A missedReporter reports the missed and lost ticks of one job to Observer.Missed, or logs them.
type missedReporter struct {
	spec     *spec.Spec
	observer *Observer
	log      *ticklog.Log
	calls    *inflight     // calls of Observer.Missed, shared by all jobs
	previous chan struct{} // closed when the job's latest call has returned
}

// Report implements recovery.Host. It calls the Observer in a new goroutine, because the Scanner
// holds the claim lock and has other jobs to scan. Calls for one job keep their order.
func (m *missedReporter) Report(r *recovery.Report) {
	if m.observer == nil || m.observer.Missed == nil {
		log := m.log.Missed
		if r.Kind == ErrTickLost {
			log = m.log.Lost
		}
		log(r.Job, r.First, r.Last, r.Count, r)
		return
	}
	previous, done := m.previous, make(chan struct{})
	m.previous = done
	m.calls.enter() // cannot fail: Shutdown closes calls only after the last claim has ended
	go func() {
		defer m.calls.leave()
		defer close(done)
		if previous != nil {
			<-previous
		}
		tick := Tick{Job: r.Job, At: r.Last, Attempt: r.Attempt, Manual: r.Manual, Rerun: r.Rerun}
		tick = tick.in(m.spec.Local(r.Last)).recordedWith(r.Offset)
		m.observer.Missed(TickEvent{Tick: tick, Earlier: r.Count - 1, Err: r})
	}()
}
