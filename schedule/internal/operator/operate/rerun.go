package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// Why a tick cannot be rerun.
var (
	ErrPruned = errors.New("the history no longer goes back that far")
	ErrMoved  = errors.New("the job's schedule has changed, and no longer shows that time")
	// ErrManual is for a manual run. Its rerun would count as a scheduled tick from then on.
	ErrManual = errors.New("it is a manual run; start another with Trigger")
	// ErrFinished is for a tick that only AgainRequest accepts.
	ErrFinished = errors.New("its run has finished")
)

// HasMoved reports whether ErrMoved applies to a tick. A reminder that was moved would otherwise be
// sent for its old time and for its new one.
func HasMoved(h ledger.JobHistory, at time.Time) bool {
	return len(h.Former) > 0 && !spec.NewStored(h.Schedule, h.Former).Keeps(at)
}

// RerunRequest returns the request to run an unfinished tick again, without a deadline. It names
// the fencing token of the run that the history shows. A replica replaces no later run.
func (a *Action) RerunRequest(ctx context.Context, at time.Time) (jobscript.Control, error) {
	last, err := a.readTick(ctx, at)
	if err != nil {
		return jobscript.Control{}, err
	}
	return a.requestFor(last), a.checkRerun(last)
}

// AgainRequest is like RerunRequest, but the tick's run may have finished. That run must have the
// token seen. Replicas get an ordinary rerun, because they compare only tokens.
func (a *Action) AgainRequest(
	ctx context.Context, at time.Time, seen uint64,
) (jobscript.Control, error) {
	last, err := a.readTick(ctx, at)
	if err != nil {
		return jobscript.Control{}, err
	}
	return a.requestFor(last), a.checkAgain(last, seen)
}

func (a *Action) requestFor(last ledger.TickStatus) jobscript.Control {
	req := jobscript.Control{Version: a.Now.UnixMicro(), Attempt: 1, Replaces: last.Token,
		Kind: jobscript.ControlRerun, At: last.At.UnixMilli(), Job: a.Job}
	failedOrLost := last.Status == ledger.StatusFailed || last.Status == ledger.StatusLost
	if failedOrLost || last.EndedWithoutFailure() {
		req.Attempt = last.Attempt + 1
	}
	return req
}

// checkRerun returns why Rerun refuses a tick, or nil.
func (a *Action) checkRerun(last ledger.TickStatus) error {
	switch {
	case last.Manual:
		return refuse(last, ErrManual, ErrManual.Error())
	case last.Status == ledger.StatusGivenUp, last.Passed:
		return refuse(last, ledger.ErrNotOwed, last.String())
	case a.History.MayRunAgain(last):
		return refuse(last, ErrFinished, describeRun(last))
	case last.EndedWithoutFailure() && !last.Owed:
		return refuse(last, ledger.ErrNotOwed, "it runs exactly once, and "+describeRun(last))
	case !last.Status.IsRerunnable() && !last.IsUntried():
		return refuse(last, claim.ErrTickTaken, last.String())
	case a.History.ExactlyOnce && !last.Owed:
		return refuse(last, ledger.ErrNotOwed, "the job runs exactly once, and does not owe it")
	}
	return nil
}

// checkAgain returns why RunAgain refuses a tick, or nil.
func (a *Action) checkAgain(last ledger.TickStatus, seen uint64) error {
	err := a.checkRerun(last)
	switch {
	case err != nil && !errors.Is(err, ErrFinished):
		return err
	case seen == 0 && last.Token != 0 && !last.Rerun:
		return validate.Errorf("the Tick has no Token, but the history shows a run: check it with Why")
	case seen != last.Token:
		return refuse(last, claim.ErrTickTaken, "it has had another run since: "+describeRun(last))
	case a.History.IsMostlyPruned(last):
		return fmt.Errorf("%w: %w", ErrUnknownTick, ErrPruned)
	}
	return nil
}

func refuse(t ledger.TickStatus, kind error, cause string) error {
	return TakenError{kind,
		fmt.Sprintf("the tick at %s cannot be rerun: %s", t.At.Format(claim.TimeLayout), cause)}
}

// describeRun also says when a finished run began, so that an operator sees a colleague's rerun.
func describeRun(t ledger.TickStatus) string {
	if !t.EndedWithoutFailure() {
		return t.String()
	}
	run := "its run"
	if t.Rerun {
		run = "a rerun"
	}
	return fmt.Sprintf("%s began at %s; %v", run,
		t.Began.UTC().Round(time.Second).Format(claim.TimeLayout), t)
}

// readTick returns the status of a tick. It reads that tick by its time, because the nodes also
// keep some failures that are older than the newest ticks.
func (a *Action) readTick(ctx context.Context, at time.Time) (ledger.TickStatus, error) {
	history, errs, err := a.Store.ReadTicks(ctx, a.Job, ledger.MaxTicks, at.UnixMilli())
	if err := a.ReadError(a.op, a.Job, errs, err); err != nil {
		return ledger.TickStatus{}, fmt.Errorf("nothing was changed: %w", err)
	}
	due := time.UnixMilli(at.UnixMilli()).UTC()
	t, found := history.FindTick(due)
	switch found {
	case ledger.Undecided:
		return t, fmt.Errorf("nothing was changed: %w: %w", redlock.ErrNoQuorum, ledger.ErrUndecided)
	case ledger.No:
		return t, fmt.Errorf("%w: %s", ErrUnknownTick, due.Format(claim.TimeLayout))
	}
	return t, nil
}
