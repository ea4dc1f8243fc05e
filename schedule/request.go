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
//   - ErrTickTaken: a scheduled tick had the same millisecond, and was claimed instead.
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
//     outcome; or a catch-up run or a later Rerun took it. It matches redlock.ErrHeld.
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
	switch last.Status {
	case ledger.StatusFailed, ledger.StatusLost:
		req.Attempt = last.Attempt + 1
	case ledger.StatusMissed, ledger.StatusSkipped, ledger.StatusPaused:
	default:
		return req, takenError{ErrTickTaken, fmt.Sprintf("the tick at %s cannot be rerun: %v",
			last.At.Format(claim.TimeLayout), last)}
	}
	return req, nil
}

// readTick returns the status of the tick at a time in Unix milliseconds. It reads that tick by
// its time, because the nodes also keep some failures that are older than the newest ticks.
func (a *action) readTick(ctx context.Context, at int64) (ledger.TickStatus, error) {
	history, errs, err := a.Engine.ReadTicks(ctx, a.job, ledger.MaxTicks, at)
	if err := a.ReadError(a.op, a.job, errs, err); err != nil {
		return ledger.TickStatus{}, fmt.Errorf("nothing was changed: %w", err)
	}
	for _, t := range history.Ticks {
		// Any time without a record appears missed or open, even if it is not in the schedule.
		recorded := t.Token != 0 || t.Status == ledger.StatusLost || t.WaitsForRun ||
			slices.ContainsFunc(history.Waiting, t.At.Equal)
		if t.At.UnixMilli() == at && recorded && t.Status != ledger.StatusUnknown {
			return t, nil
		}
	}
	return ledger.TickStatus{}, fmt.Errorf("%w: %s", ErrUnknownTick,
		time.UnixMilli(at).UTC().Format(claim.TimeLayout))
}

// request stores a request, and waits until a replica has taken it or none can.
func (a *action) request(ctx context.Context, req script.Control) (Tick, error) {
	if err := overlapError(a.snapshot); err != nil {
		return Tick{}, err
	}
	tick := Tick{Job: a.job, At: time.UnixMilli(req.At).UTC(), Attempt: req.Attempt,
		Manual: req.Kind == script.ControlRun, Rerun: req.Kind == script.ControlRerun}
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
	if errors.Is(err, ErrTickOverlap) {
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

// overlapError returns an error if a replica holds the job's run lock.
func overlapError(job ledger.Snapshot) error {
	if holder, _ := job.RunLockHolder(0); holder != "" {
		return takenError{ErrTickOverlap, "a run is in progress on " + safetext.Text(holder)}
	}
	return nil
}

// awaitAnswer polls the nodes until they show the outcome of a request. It returns errNoAnswer if
// they still do not show that some time after the deadline. If the request has expired while
// another run holds the run lock, the error matches ErrTickOverlap.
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
		answer := a.Engine.ReadAnswer(ctx, req)
		if answer.Verdict == ledger.AnswerNotStarted {
			job, _ := a.Engine.ReadJob(ctx, a.job) // a failed read shows no holder
			return answer, overlapError(job)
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

// DropCatchUp drops the missed ticks of a job that wait for a catch-up run; see TickRecord.Waiting.
// It works during a pause. A replica closes those ticks as missed and reports them, and no replica
// catches them up. Only Rerun can still run one. A catch-up run in progress continues; see Cancel.
// Ticks that are missed later are caught up as usual. A tick waits only after a replica has found
// that it was missed. So if all replicas are down, call Pause, start a replica, and then drop.
//
// DropCatchUp returns the dropped ticks, oldest first, or none if no tick waits. It blocks until a
// replica has closed them, for at most 20 s or three quarters of the time that ctx has left. After
// that its error matches context.DeadlineExceeded, and the next replica that has the job drops the
// ticks, unless a replica of an earlier version runs them first. Otherwise it fails like Pause.
func DropCatchUp(ctx context.Context, c *redlock.Client, job string) (dropped []Tick, err error) {
	err = act(ctx, c, "drop the catch-up of", job, func(a *action) error {
		waiting := a.history.Waiting
		if len(waiting) == 0 {
			return nil
		}
		err := a.write(ctx, script.Control{ControlKey: a.key(script.ControlDrop),
			Version: max(a.now.UnixMicro(), a.snapshot.Drop().Version+1),
			Expires: a.now.Add(quorum.ControlRetention).UnixMilli(),
			Since:   waiting[0].UnixMilli(), Until: waiting[len(waiting)-1].UnixMilli() + 1})
		if err == nil {
			dropped, err = a.awaitDrop(ctx, waiting)
		}
		return err
	})
	return dropped, err
}

// awaitDrop polls the nodes until none of the ticks waits. It returns those that no replica has
// started in the meantime.
func (a *action) awaitDrop(ctx context.Context, waiting []time.Time) (ticks []Tick, err error) {
	for _, at := range waiting {
		ticks = append(ticks, Tick{Job: a.job, At: at})
	}
	giveUp := time.Now().Add(withinDeadline(ctx, requestTTL))
	for wait := minAnswerDelay; ; wait = min(2*wait, maxAnswerDelay) {
		if err := a.read(ctx); err != nil {
			return nil, outcomeUnknown(err)
		}
		pending := false
		for _, t := range a.history.Ticks {
			switch i := slices.IndexFunc(ticks, func(w Tick) bool { return w.At.Equal(t.At) }); {
			case i < 0:
			case t.Waiting:
				pending = true
			case t.Token != 0 && t.Status != ledger.StatusMissed:
				ticks = slices.Delete(ticks, i, i+1)
			}
		}
		if !pending {
			return ticks, nil
		}
		if time.Now().After(giveUp) {
			return nil, fmt.Errorf("the drop is recorded, but no replica has closed the ticks yet;"+
				" check that a Scheduler of this version has the job: %w", context.DeadlineExceeded)
		}
		claim.Sleep(ctx, wait) // the next read reports the end of ctx
	}
}

// serveRequest starts to claim a request that is stored on the nodes. It does not block. It returns
// false if this replica does not have the job, has not started, or is shutting down.
func (s *Scheduler) serveRequest(req script.Control) (taken bool) {
	if req.Kind == script.ControlRefresh {
		if s.rows != nil {
			s.rows.LoadSoon()
		}
		return true
	}
	select {
	case <-s.gocronStarted:
	default:
		return false
	}
	j := s.findJob(req.Job)
	if j != nil && req.Kind == script.ControlDrop {
		j.recovery.ScanSoon() // the scan finds the record, and closes the ticks
		return true
	}
	if j != nil && req.Kind == script.ControlCancel {
		j.recovery.Watch() // a canceled run may have no replica left to end it
		return true
	}
	if j == nil && req.Pinned() { // a manual run or a rerun
		j = s.findOrLookUp(req.Job)
	}
	if j == nil || !s.claims.enter() {
		return false
	}
	go j.runRequest(req)
	return true
}

// runRequest claims a request of Trigger or Rerun, and starts the run. It leaves Scheduler.claims,
// which the caller has entered. A failed claim is not reported: usually another replica has the
// run, and otherwise the operator gets the error.
func (j *job) runRequest(req script.Control) {
	s := j.scheduler
	defer s.claims.leave()
	if j.row != nil {
		if j = j.currentJob(); j == nil {
			return
		}
	}
	t := j.ticks.RequestTick(req, j.recordTTL())
	g, err := j.claimer.ClaimRequest(s.claimCtx, req, t, j.isDeleted)
	j.recovery.Watch() // whichever replica has the run may die
	attrs := []any{"job", safetext.Text(j.name), "at", t.At.UTC(), "kind", string(req.Kind),
		"by", safetext.Text(req.By)}
	if err != nil {
		s.log.Debug("schedule: request not served by this replica",
			append(attrs, "reason", safetext.ShortError(err))...)
		return
	}
	s.log.Info("schedule: starting a run that an operator requested", attrs...)
	s.runner.start(j, g, nil)
}

// runManual claims a manual run for RunNow, and starts it. It leaves Scheduler.claims, which the
// caller has entered.
func (j *job) runManual(now time.Time) {
	s, req := j.scheduler, claim.NewManualRequest(j.name, now)
	defer s.claims.leave()
	t := j.ticks.RequestTick(req, j.recordTTL())
	g, err := j.claimer.ClaimManual(s.claimCtx, req, t)
	j.recovery.Watch()
	if err != nil {
		j.reportSkipped(t.At, true, err)
		return
	}
	s.runner.start(j, g, nil)
}

// recordTTL returns how long the nodes must keep the job's tick records.
func (j *job) recordTTL() time.Duration {
	next, err := j.handle.runTimes(2)
	if err != nil || len(next) < 2 {
		return j.ticks.Tick(time.Time{}, time.Time{}).RecordTTL()
	}
	return j.ticks.Tick(next[0], next[1]).RecordTTL()
}
