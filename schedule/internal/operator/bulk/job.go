package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/operate"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

const (
	// minTurnWait is how long a tick waits for its turn, apart from the job's usual runs.
	minTurnWait = time.Minute
	// minResultWait is how long a rerun without a result keeps further ticks waiting, at least.
	minResultWait = 10 * time.Minute
	// maxReadGap is how long ticks keep waiting for their turn while the history cannot be read.
	maxReadGap = 30 * time.Second
	// The bounds of the time between two reads.
	minPoll, maxPoll = 200 * time.Millisecond, 2 * time.Second
)

var (
	errStopped  = errors.New("the reruns were stopped")
	errTaken    = errors.New("another run has taken the tick")
	errSkipped  = errors.New("the tick was due during a rerun; rerun it if its work is needed")
	errNoResult = errors.New("the run has started, but has no result; see the history")
	errNoRecord = errors.New("the run has started, but its record has left the history;" +
		" see the replicas' logs")
)

// A jobRerun reruns ticks of one job, one by one.
type jobRerun struct {
	client *redlock.Client
	access backend.Access
	name   string
	report func(Result)

	history ledger.JobHistory // the latest that a majority has returned
	readAt  time.Time         // of the worker's last read for any job, or its start
}

// rerun runs one tick, and reports it and the ticks that were skipped because of it.
func (j *jobRerun) rerun(ctx context.Context, t Tick) {
	switch mayStart, err := j.start(ctx, t); {
	case err == nil:
		r := j.awaitResult(ctx, t)
		j.report(r)
		j.reportSkipped(r.TickStatus)
	case mayStart:
		j.report(Result{t, Unknown, err})
	case ctx.Err() != nil:
		j.report(Result{t, NotStarted, errStopped})
	case errors.Is(err, operate.ErrUnknownTick):
		j.report(Result{t, NotStarted, operate.ErrPruned})
	case isTaken(err):
		j.report(Result{t, Taken, errTaken})
	default:
		j.report(Result{t, NotStarted, err})
	}
}

// isTaken reports whether err is ErrTickTaken without a more exact reason.
func isTaken(err error) bool {
	byCheckpoint := errors.Is(err, ledger.ErrNotOwed) || errors.Is(err, ledger.ErrOwesEarlier)
	return errors.Is(err, claim.ErrTickTaken) && !errors.Is(err, claim.ErrTickOverlap) &&
		!byCheckpoint
}

// read updates the history, and returns the present status of a tick.
func (j *jobRerun) read(ctx context.Context, t Tick) (ledger.TickStatus, error) {
	h, errs, err := j.access.Store.ReadTicks(ctx, j.name, ledger.MaxTicks, t.At.UnixMilli())
	if err := j.access.ReadError("read history", j.name, errs, err); err != nil {
		return t.TickStatus, err
	}
	j.history = h
	j.readAt = time.Now()
	if found, ok := h.TickAt(t.At); ok {
		return found, nil
	}
	return ledger.TickStatus{At: t.At}, nil
}

// start waits for the tick's turn, and requests its run. For mayStart, see RerunUnchanged.
func (j *jobRerun) start(ctx context.Context, t Tick) (mayStart bool, err error) {
	var turn turn
	for began := time.Now(); ctx.Err() == nil; pause(ctx, began) {
		status, err := j.read(ctx, t)
		if errors.Is(err, redlock.ErrNoQuorum) && time.Since(j.readAt) < maxReadGap {
			continue
		}
		if err != nil {
			return false, err
		}
		if operate.HasMoved(j.history, t.At) {
			return false, operate.ErrMoved
		}
		isRefused := status.Token != t.Token || j.history.Pause.Pause().InForce()
		isLastTry := time.Since(began) > minTurnWait+3*runTime(j.history)
		if !isRefused && !isLastTry && !turn.hasCome(j.history) {
			continue
		}
		mayStart, err = operate.RerunUnchanged(ctx, j.client, t.Job, t.At, t.Token)
		if errors.Is(err, operate.ErrNotStarted) && !isLastTry && j.hasNewSchedule(ctx, t) {
			continue
		}
		if isLastTry || !errors.Is(err, claim.ErrTickOverlap) {
			return mayStart, err
		}
	}
	return false, ctx.Err()
}

// hasNewSchedule reports whether the schedule has changed since the last read. A replica reads a
// row before it serves a request, and may only then find an edit.
func (j *jobRerun) hasNewSchedule(ctx context.Context, t Tick) bool {
	before := j.history.Schedule
	_, err := j.read(ctx, t)
	return err == nil && j.history.Schedule != before
}

// awaitResult waits for the end of a rerun that has started.
func (j *jobRerun) awaitResult(ctx context.Context, t Tick) Result {
	limit := max(minResultWait, 2*runTime(j.history))
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < limit; pause(ctx, began) {
		switch run, err := j.read(ctx, t); {
		case errors.Is(err, redlock.ErrClosed):
			return Result{t, Unknown, errNoResult}
		case err != nil:
		case run.Token == 0 && !t.At.After(j.history.Since):
			return Result{t, Unknown, errNoRecord}
		case run.Token == t.Token:
		case run.Status == ledger.StatusDone:
			return Result{Tick{t.Job, run}, Done, nil}
		case run.Status == ledger.StatusFailed:
			return Result{Tick{t.Job, run}, Failed, fmt.Errorf("on %s: %s", run.Replica, run.Err)}
		case run.Status == ledger.StatusLost:
			return Result{Tick{t.Job, run}, Unknown, errNoResult}
		}
	}
	return Result{t, Unknown, errNoResult}
}

// reportSkipped reports the ticks that were skipped after a rerun began, and before the next run.
func (j *jobRerun) reportSkipped(run ledger.TickStatus) {
	for _, t := range slices.Backward(j.history.Ticks) {
		switch {
		case !run.Rerun, t.Token <= run.Token:
		case t.Status == ledger.StatusSkipped:
			j.report(Result{Tick{j.name, t}, Skipped, errSkipped})
		case !t.Began.IsZero():
			return
		}
	}
}

// pause sleeps between two reads of a wait, or until ctx ends. The pause is a small part of the
// wait so far, because a rerun that starts late may no longer fit before the next tick.
func pause(ctx context.Context, began time.Time) {
	clock.Sleep(ctx, min(max(time.Since(began)/16, minPoll), maxPoll))
}
