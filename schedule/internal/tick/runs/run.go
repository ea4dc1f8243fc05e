package runs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/errtext"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/control"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// A Run is one run of a job. Only one goroutine at a time may use it.
type Run struct {
	// Event is what the Observer gets. Call sets Err, and the caller may then replace it.
	Event
	// FailureAttrs returns more attributes for the log line of a failure. It may be nil.
	FailureAttrs func(at time.Time, attempt int) []any
	// Interrupted makes that line say that the run was interrupted, although Err does not.
	Interrupted bool

	runner  *Runner
	job     Job
	grant   *claim.Grant
	entry   *runEntry
	ctx     context.Context
	cancel  context.CancelCauseFunc
	untrack func()

	called  bool              // the Observer has got the start
	unknown bool              // without Err, nothing shows whether the work is done
	stack   []byte            // of a panic
	settle  func(stored bool) // set by Store; see ticklog.Log.SendingResult
}

// Context returns the context of the run. Close cancels it.
func (r *Run) Context() context.Context { return r.ctx }

// Repeatable reports whether the tick gets another attempt unless Store is called.
func (r *Run) Repeatable() bool { return r.grant.Repeatable }

// Canceled reports whether an operator has canceled the run.
func (r *Run) Canceled() bool { return errors.Is(context.Cause(r.ctx), control.ErrRunCanceled) }

// Call reports the start, calls work, and sets Err. The caller must pass a panic to NotePanic.
func (r *Run) Call(work func() error) {
	started := r.Event
	r.called = true
	r.Err = ErrGoexit // overwritten if work returns or panics
	r.runner.Reporter.Observer.Started(started)
	if r.Repeatable() && r.ctx.Err() != nil { // canceled, or stalled until the next attempt may run
		r.Err = context.Cause(r.ctx)
		return
	}
	r.Err = work()
}

// NotePanic makes the result of recover the run's error, unless it is nil.
func (r *Run) NotePanic(v any) {
	if v != nil {
		r.Err = errors.New(ledger.Panicked + safetext.Text(fmt.Sprint(v)))
		r.stack = panicStack(v)
	}
}

// End records that the work is over, so that operators can no longer cancel it. Call it once,
// before Store and Close.
func (r *Run) End() {
	r.Took = time.Since(r.entry.began)
	r.untrack()
	r.Err = WithCause(r.ctx, control.ErrRunCanceled, r.Err)
}

// resultText describes the result for the log.
func (r *Run) resultText() string {
	if r.Err != nil {
		return "failed: " + errtext.Short(r.Err).Error()
	}
	if r.unknown {
		return "ended"
	}
	return "succeeded"
}

// Store sends Err to the nodes as the result. For a repeatable run, it blocks until a majority has
// the result, or the run's context ends.
func (r *Run) Store() {
	r.settle = r.runner.Reporter.Log.SendingResult(r.Tick.Job, r.Tick.At, r.resultText())
	began := r.job.dueAt(r.grant).Add(r.Late)
	if !r.Repeatable() {
		r.grant.RecordResult(r.outcome(), began, r.Took, r.Err)
		return
	}
	if r.job.Recovery != nil {
		r.job.Recovery.AttemptFinished(r.Tick.At)
	}
	r.grant.ConfirmResult(r.ctx, r.runner.Context, r.outcome(), began, r.Took, r.Err)
}

func (r *Run) outcome() string {
	if r.Err != nil {
		return jobscript.OutcomeFail
	}
	if r.unknown {
		return jobscript.OutcomeEnd
	}
	return jobscript.OutcomeOK
}

// Close releases the run lock, reports the end, and waits for the nodes to confirm the result.
func (r *Run) Close() {
	r.release(r.grant.Lock)
	r.logEnd()
	r.runner.Reporter.Observer.Ended(r.Event)
	r.grant.Slot.Release()
	r.awaitResult()
}

// release lets the job's next run start.
func (r *Run) release(lock *redlock.Lock) {
	r.cancel(nil)
	r.runner.Running.remove(r.Tick.Job, r.entry)
	r.runner.unlock(r.Tick.Job, lock)
}

// awaitResult is the last step of a run, because the process may end as soon as Shutdown returns.
// It returns false if a result was sent, and no majority has confirmed it.
func (r *Run) awaitResult() (stored bool) {
	stored = r.grant.AwaitResult()
	if r.settle != nil {
		r.settle(stored)
	}
	if r.job.Recovery != nil {
		r.job.Recovery.RunEnded(r.grant)
	}
	return stored
}

// logEnd logs the end of a run. Successful runs are logged at level Debug, except for the first
// tick, which shows that the replica works.
func (r *Run) logEnd() {
	attrs := []any{"job", safetext.Text(r.Tick.Job), "at", r.Tick.At, "token", r.Tick.Token,
		"took", r.Took}
	switch {
	case r.Err != nil:
		if r.FailureAttrs != nil {
			attrs = append(attrs, r.FailureAttrs(r.Tick.At, r.Tick.Attempt)...)
		}
		err := r.Err
		if r.Interrupted {
			err = fmt.Errorf("%w: %w", ledger.ErrInterrupted, err)
		}
		attrs = append(attrs, "error", errtext.Short(err))
		if r.stack != nil {
			attrs = append(attrs, "stack", string(r.stack))
		}
		r.runner.Log.Error("schedule: run failed", attrs...)
	case !r.Tick.Manual && !r.runner.loggedFirst.Swap(true):
		r.runner.Log.Info("schedule: first run succeeded on this replica;"+
			" later successes of all jobs are logged at level Debug", attrs...)
	default:
		r.runner.Log.Debug("schedule: run succeeded", attrs...)
	}
}
