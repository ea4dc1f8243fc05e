package runs

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/control"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
)

// A Runner opens the runs of one scheduler: ticks, catch-up runs, further attempts and manual runs.
// Set its exported fields before the first call. Its methods may then be called concurrently.
type Runner struct {
	Context  context.Context // its end cancels all runs
	Clock    *backend.NodeClock
	Log      *slog.Logger
	Reporter *Reporter
	Controls *control.Follower
	Running  *Running

	loggedFirst atomic.Bool // a tick has run successfully
}

// A Job is what a Runner needs to know of a job.
type Job struct {
	Claimer  *claim.Claimer
	Spec     *spec.Spec
	Recovery *recovery.Job // nil if no scan covers the job
	Delay    time.Duration // from a tick's scheduled time until it is due
}

// dueAt returns when a run could first start.
func (j Job) dueAt(g *claim.Grant) time.Time {
	if g.Manual {
		return g.At
	}
	return g.At.Add(j.Delay)
}

// Open takes over a grant. The loss of its lock cancels the run. The caller must close the run.
func (r *Runner) Open(j Job, g *claim.Grant) *Run { return r.open(j, g, g.Lock) }

// open returns a run whose context ends with the given lock, which may be nil.
func (r *Runner) open(j Job, g *claim.Grant, endsWith *redlock.Lock) *Run {
	tick := Tick{Job: j.Claimer.Job, At: g.At, Attempt: g.Attempt, Token: g.Fencing,
		Manual: g.Manual, Missed: g.Missed, Rerun: g.Rerun, Local: j.Spec.Local(g.At),
		Offset: g.Offset, OneTime: j.Spec.IsOneTime()}
	run := &Run{runner: r, job: j, grant: g,
		Tick: tick, Votes: g.Votes, Claim: g.Took, Late: r.Clock.Since(j.dueAt(g))}
	run.ctx, run.cancel = r.newContext(endsWith)
	run.untrack = r.Controls.Track(tick.Job, g.FirstFencing, run.cancel)
	if g.Repeatable && j.Recovery != nil && !j.Claimer.HasCheckpoint {
		j.Recovery.AttemptStarted(g.At, g.Attempt)
	}
	run.entry = r.Running.add(tick.Job, g)
	return run
}

// Discard records a grant as failed without running it.
func (r *Runner) Discard(job string, g *claim.Grant, reason error) {
	g.RecordResult(jobscript.OutcomeFail, r.Clock.Now(), 0, reason)
	r.unlock(job, g.Lock)
	g.Slot.Release()
	g.AwaitResult()
}

// unlock releases a run lock, which may be nil. If too few nodes answer, the release continues in
// the background. A lost lock is not logged here, because it is part of the run's error.
func (r *Runner) unlock(job string, lock *redlock.Lock) {
	if lock == nil {
		return
	}
	if err := lock.Unlock(context.Background()); errors.Is(err, redlock.ErrNoQuorum) {
		r.Reporter.Log.ReleaseFailed(job, err)
	}
}
