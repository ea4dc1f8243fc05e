package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
)

const (
	// requestTTL is how long replicas may take a request. It spans two of their polls, in case the
	// hint gets lost.
	requestTTL = 20 * time.Second

	// firstRequestTTL is the first deadline of a request, which is then extended. Only an expired
	// request is certain never to run, so this is how soon a caller learns that another run has won.
	firstRequestTTL = 2 * time.Second

	// The bounds of the backoff between two reads of a request's answer.
	minAnswerDelay = 2 * time.Millisecond
	maxAnswerDelay = 250 * time.Millisecond
)

// Trigger starts a manual run of a job on one replica, even if the job is paused. It needs only a
// client, not a Scheduler. The run is a row of the job's history, with the time of the request as
// Tick.At. If its replica dies, the run is lost and gets no further attempt.
//
// Trigger blocks until a replica has committed the run, and returns the run's Tick. It does not
// wait for the result; pass Tick.At to Why for that. Replicas may take the request until its
// deadline, which is after 20 s, or after three quarters of the time that ctx has left. One call
// causes at most one run. Calls within the same two milliseconds may share a run.
//
// After these errors, the call has not started a run and never will:
//
//   - redlock.ErrInvalid or ErrUnknownJob: an argument is wrong.
//   - ErrTickOverlap: a run holds the job's run lock, or took it first and still holds it after two
//     seconds. It matches ErrTickTaken and redlock.ErrHeld.
//   - ErrTickTaken: a scheduled tick had the same millisecond, and was claimed instead. Or a job
//     with WithExactlyOnce owes a tick, which must commit first; Rerun tries that tick at once.
//   - ErrNotStarted: no replica took the request before its deadline. A Locker takes none.
//
// Other errors match redlock.ErrNoQuorum, redlock.ErrClosed, or the error of ctx. If Trigger then
// returns a Tick that is not zero, the outcome is unknown: the run may have started, or may start
// until the deadline. Look for that Tick in the history before you call Trigger again.
func Trigger(ctx context.Context, c *redlock.Client, job string) (tick Tick, err error) {
	err = act(ctx, c, "trigger", job, func(a *action) error {
		tick, err = a.request(ctx, claim.NewManualRequest(job, a.now))
		return err
	})
	return tick, err
}

// Rerun runs a tick again that failed, or was lost, missed, skipped or paused. at is the tick's
// scheduled time, and the run gets it as Tick.At. Tick.Attempt is that of the last run plus one, or
// 1 if no replica ran the tick. The rerun replaces the tick's row in the history, so a successful
// rerun ends the failure on all replicas. A missed tick that waits for its catch-up run can be
// rerun too, and is then not caught up.
//
// Rerun blocks and fails like Trigger, with two more errors:
//
//   - ErrUnknownTick: the history does not have the tick.
//   - ErrTickTaken: the tick is done, is running, awaits its next attempt, or has no recorded
//     outcome; or a catch-up run or a later Rerun took it. With WithExactlyOnce, it is not the
//     oldest owed tick. The error matches redlock.ErrHeld.
//
// Concurrent calls for one tick share one run. Each returns its Tick or ErrTickTaken.
func Rerun(
	ctx context.Context, c *redlock.Client, job string, at time.Time,
) (tick Tick, err error) {
	err = act(ctx, c, "rerun", job, func(a *action) error {
		req, err := a.rerunRequest(ctx, at)
		if err == nil {
			tick, err = a.request(ctx, req)
		}
		return err
	})
	return tick, err
}

// rerunUnchanged implements bridge.RerunUnchanged.
func rerunUnchanged(
	ctx context.Context, client any, job string, at time.Time, token uint64,
) (mayStart bool, err error) {
	var tick Tick
	err = act(ctx, client.(*redlock.Client), "rerun", job, func(a *action) error {
		req, err := a.rerunRequest(ctx, at)
		switch {
		case err != nil:
			return err
		case req.Replaces != token:
			return ErrTickTaken
		case a.history.Pause.Pause().InForce():
			return ErrJobPaused
		case !storedSchedule(a.history).Keeps(at): // edited since the caller's check
			return ErrNotStarted
		}
		req.Reason = bulkReason(a.history.Schedule)
		tick, err = a.request(ctx, req)
		return err
	})
	return !tick.At.IsZero(), err
}

// rerunRequest returns the request to run a tick again, without a deadline. It names the fencing
// token of the run that the history shows. A replica replaces no later run.
func (a *action) rerunRequest(ctx context.Context, at time.Time) (script.Control, error) {
	req := script.Control{Version: a.now.UnixMicro(), Attempt: 1,
		ControlKey: script.ControlKey{Kind: script.ControlRerun, At: at.UnixMilli(), Job: a.job}}
	last, err := a.readTick(ctx, req.At)
	if err != nil {
		return req, err
	}
	req.Replaces = last.Token
	refusal := fmt.Sprintf("the tick at %s cannot be rerun: ", last.At.Format(claim.TimeLayout))
	switch {
	case last.Status == ledger.StatusGivenUp, last.Passed:
		return req, takenError{ledger.ErrNotOwed, refusal + last.String()}
	case !last.Status.IsRerunnable() && !last.IsUntried():
		return req, takenError{ErrTickTaken, refusal + last.String()}
	case a.history.ExactlyOnce && !last.Owed:
		return req, takenError{ledger.ErrNotOwed,
			refusal + "the job runs exactly once, and does not owe it"}
	case last.Status == ledger.StatusFailed, last.Status == ledger.StatusLost:
		req.Attempt = last.Attempt + 1
	}
	return req, nil
}

// readTick returns the status of the tick at a time in Unix milliseconds. It reads that tick by
// its time, because the nodes also keep some failures that are older than the newest ticks.
func (a *action) readTick(ctx context.Context, at int64) (ledger.TickStatus, error) {
	history, errs, err := a.Engine.Jobs().ReadTicks(ctx, a.job, ledger.MaxTicks, at)
	if err := a.ReadError(a.op, a.job, errs, err); err != nil {
		return ledger.TickStatus{}, fmt.Errorf("nothing was changed: %w", err)
	}
	for _, t := range history.Ticks {
		// Any time without a record appears missed or open, even if it is not in the schedule.
		recorded := t.IsTick() || t.WaitsForRun || slices.ContainsFunc(history.Waiting, t.At.Equal)
		if t.At.UnixMilli() == at && recorded && t.Status != ledger.StatusUnknown {
			return t, nil
		}
	}
	return ledger.TickStatus{}, fmt.Errorf("%w: %s", ErrUnknownTick,
		time.UnixMilli(at).UTC().Format(claim.TimeLayout))
}

// request stores a request, and waits until a replica has taken it or none can.
func (a *action) request(ctx context.Context, req script.Control) (Tick, error) {
	if err := blockedError(a.snapshot, req); err != nil {
		return Tick{}, err
	}
	tick := Tick{Job: a.job, At: time.UnixMilli(req.At).UTC(), Attempt: req.Attempt,
		Manual: req.Kind == script.ControlRun, Rerun: req.Kind == script.ControlRerun}
	tick = tick.in(localOf(a.history)).recordedWith(a.history.Offset(tick.At))
	began, ttl := time.Now(), withinDeadline(ctx, requestTTL)
	first := min(ttl, firstRequestTTL)
	req.Expires = a.now.Add(first).UnixMilli()
	if err := a.write(ctx, req); errors.Is(err, quorum.ErrControlsFull) {
		return Tick{}, err
	} else if err != nil {
		return tick, err
	}
	answer, err := a.awaitAnswer(ctx, req, began.Add(first))
	if first < ttl && (err == nil || errors.Is(err, errNoAnswer)) {
		// A run that has begun needs the time too: its replica may have to repeat the commit.
		req.Expires = a.now.Add(ttl).UnixMilli()
		_ = a.write(ctx, req) // the answer is true whether or not the nodes have this deadline
		if answer.Verdict == ledger.AnswerPending || answer.Verdict == ledger.AnswerNotStarted {
			answer, err = a.awaitAnswer(ctx, req, began.Add(ttl))
		}
	}
	return requestResult(tick, answer, err)
}

// requestResult turns the results of awaitAnswer into those of Trigger or Rerun.
func requestResult(tick Tick, answer ledger.Answer, err error) (Tick, error) {
	if errors.Is(err, ErrTickTaken) {
		return Tick{}, err
	}
	switch answer.Verdict {
	case ledger.AnswerBegun:
		tick.Token, tick.Attempt = answer.Token, answer.Attempt
		return tick, nil
	case ledger.AnswerNotStarted:
		return Tick{}, ErrNotStarted
	case ledger.AnswerTaken:
		return Tick{}, takenError{ErrTickTaken,
			"a replica has handled the tick in the meantime; see the history"}
	case ledger.AnswerSuperseded:
		return Tick{}, takenError{ErrTickTaken,
			"a later rerun has replaced this request, which may have run; see the history"}
	}
	return tick, outcomeUnknown(err)
}

// blockedError returns an error if a replica holds the job's run lock, or if the job owes a tick
// that precedes the request's.
func blockedError(job ledger.Snapshot, req script.Control) error {
	if holder, _ := job.RunLockHolder(0); holder != "" {
		return takenError{ErrTickOverlap, "a run is in progress on " + safetext.Text(holder)}
	}
	if owed := job.Owed(); owed.Ticks > 0 && owed.Oldest.UnixMilli() < req.At {
		return takenError{ledger.ErrOwesEarlier, fmt.Sprintf("the job runs exactly once, and owes %s;"+
			" the tick at %s must first commit or be given up: rerun it to try it now", owed.Count(),
			owed.Oldest.Format(claim.TimeLayout))}
	}
	return nil
}

// awaitAnswer polls the nodes until they show the outcome of a request. It returns errNoAnswer if
// they still do not show that some time after the deadline. If the request has expired while
// the job is blocked, the error is that of blockedError.
func (a *action) awaitAnswer(
	ctx context.Context, req script.Control, deadline time.Time,
) (ledger.Answer, error) {
	giveUp := deadline.Add(4*a.NodeTimeout + time.Second)
	var failure bridge.Failure
	for wait := minAnswerDelay; failure.Err == nil; wait = min(2*wait, maxAnswerDelay) {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			failure.Err = ctx.Err()
			continue
		case <-a.Done:
			failure.Err = quorum.ErrStopped
			continue
		}
		answer := a.Engine.Jobs().ReadAnswer(ctx, req)
		if answer.Verdict == ledger.AnswerNotStarted {
			job, _ := a.Engine.Jobs().ReadJob(ctx, a.job) // a failed read shows no holder
			return answer, blockedError(job, req)
		}
		if answer.Verdict != ledger.AnswerPending {
			return answer, nil
		}
		if time.Now().After(giveUp) {
			return ledger.Answer{}, errNoAnswer
		}
	}
	return ledger.Answer{}, a.Error(a.op, a.job, failure)
}

var errNoAnswer = fmt.Errorf("%w: too few nodes show whether a replica has started the run",
	redlock.ErrNoQuorum)

// A takenError says why a request was refused. It matches kind, ErrTickTaken and redlock.ErrHeld.
type takenError struct {
	kind error
	text string
}

func (e takenError) Error() string   { return e.text }
func (e takenError) Unwrap() []error { return []error{e.kind, ErrTickTaken, redlock.ErrHeld} }
