package wrapper

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/locker"
)

const (
	// maxStartTries is how often gocron is asked for the run at the start. Its RunNow gives up after
	// 100 ms, which a process that is starting can exceed.
	maxStartTries = 10
	// overlapRetryDelay is the pause of a manual run that waits for another run.
	overlapRetryDelay = 250 * time.Millisecond
)

// errStopped says that gocron has stopped before it fired a manual run.
var errStopped = errors.New("the scheduler was stopped")

// errNoTicks says why gocron does not have a job that should run at the start.
var errNoTicks = errors.New("the job was removed, or has no tick before its stop time: for" +
	" a single run, use gocron.OneTimeJob")

// request asks gocron for a manual run, through any of its handles for the job.
func (j *lockedJob) request(handle gocron.Job, cause runCause) error {
	j.requests.add(cause, j.scheduler.config.Now())
	err := handle.RunNow()
	if err != nil && j.requests.withdraw(cause) {
		return err
	}
	return nil // if only gocron's answer was late, Lock already has the request
}

// runAtStart asks for the run of WithStartImmediately, if the job has that option.
func (j *lockedJob) runAtStart() {
	if !j.runsAtStart() {
		return
	}
	var err error
	for range maxStartTries {
		err = j.request(j.bound.Handle, byStart)
		if !errors.Is(err, gocron.ErrJobRunNowFailed) || !j.scheduler.table.isStarted() {
			break
		}
		j.scheduler.awaitGocron()
	}
	if errors.Is(err, gocron.ErrJobNotFound) {
		err = errNoTicks
	}
	if err != nil {
		j.logNotStarted(byStart, err)
	}
}

// runAtStartAfterRun asks again for a run at the start that singleton mode has dropped. It blocks
// until the run in progress has ended, which an Update may just have canceled.
func (j *lockedJob) runAtStartAfterRun() {
	s := j.scheduler
	endTurn, _ := s.turns.await(context.Background(), j.Name) // only the context can make it fail
	endTurn()
	time.Sleep(overlapRetryDelay) // gocron frees a singleton only after Unlock has returned
	if s.table.byID(j.ID) == j && s.table.isStarted() {
		j.runAtStart()
	}
}

// runAgain is RunNow for a OneTimeJob that has finished. It adds the job again, as an immediate one.
func (j *lockedJob) runAgain() error {
	if !j.scheduler.table.isStarted() {
		return gocron.ErrJobRunNowFailed
	}
	plan := j.jobPlan
	plan.Schedule = gocron.OneTimeJobSchedule{}
	again := newLockedJob(j.scheduler, plan, j.task)
	again.lastRun = j.lastRun
	again.requests.add(byRunNow, time.Time{})
	_, err := j.scheduler.add(again, j.ID, gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()))
	return err
}

// stopped drops the calls of RunNow that gocron has not fired before it stopped.
func (j *lockedJob) stopped() {
	for j.requests.withdraw(byRunNow) {
		j.logNotStarted(byRunNow, errStopped)
	}
	j.removeIfFinished()
}

// lockManual claims a manual run, and logs a failure.
func (j *lockedJob) lockManual(ctx context.Context, cause runCause) (lock gocron.Lock, err error) {
	if cause == byStart {
		lock, err = j.claimInTurn(ctx)
	} else {
		lock, err = j.claimRunNow(ctx)
	}
	switch {
	case err == nil:
	case cause == byStart && j.isImmediate() && ctx.Err() != nil:
		j.requests.addStart() // the next Start runs it, or removeIfFinished logs it
	case cause == byStart && j.hasTicks() && (ctx.Err() != nil || errors.Is(err, claim.ErrTickPaused)):
		j.scheduler.log.Debug("schedule: no run at the start", j.Name, j.localNow(), err)
	default:
		j.logNotStarted(cause, err)
	}
	return lock, err
}

// claimRunNow claims the run of RunNow, which waits for no other run.
func (j *lockedJob) claimRunNow(ctx context.Context) (gocron.Lock, error) {
	endTurn := j.scheduler.turns.takeIfFree(j.Name)
	lock, err := j.claimManual(ctx, byRunNow)
	return endTurnAfter(lock, err, endTurn)
}

// claimInTurn claims a run at the start, or that of an immediate job. It first waits for earlier
// runs of the name on this replica, which an Update may just have canceled.
func (j *lockedJob) claimInTurn(ctx context.Context) (gocron.Lock, error) {
	endTurn, err := j.scheduler.turns.await(ctx, j.Name)
	if err != nil {
		return nil, err
	}
	var lock gocron.Lock
	if j.isImmediate() || j.LimitedRuns {
		lock, err = j.claimAfterOtherRuns(ctx)
	} else {
		lock, err = j.claimManual(ctx, byStart)
	}
	return endTurnAfter(lock, err, endTurn)
}

// claimAfterOtherRuns claims a run that another replica's run does not replace, and so waits for
// that run. An immediate job has its own arguments. Limited runs count on each replica, so a run at
// the start that was skipped would only move to a later tick.
func (j *lockedJob) claimAfterOtherRuns(ctx context.Context) (gocron.Lock, error) {
	claims := j.scheduler.turns.claims
	for claims.acquireUnless(ctx.Done()) {
		lock, err := j.claimManual(ctx, byStart)
		claims.release()
		if !errors.Is(err, claim.ErrTickOverlap) {
			return lock, err
		}
		clock.Sleep(ctx, overlapRetryDelay)
	}
	return nil, ctx.Err()
}

// claimManual claims a run that only this replica knows of. It does not wait for another run.
func (j *lockedJob) claimManual(ctx context.Context, cause runCause) (gocron.Lock, error) {
	pause := locker.ObeyPause
	if cause == byRunNow {
		pause = locker.IgnorePause
	}
	var named locker.Job
	if other := j.scheduler.table.byName(j.Name); other != nil {
		named = other.bound
	}
	return j.scheduler.claims.LockManual(ctx, j.bound, named, pause)
}

// logNotStarted logs a manual run that will not start.
func (j *lockedJob) logNotStarted(cause runCause, err error) {
	s := j.scheduler
	switch {
	case cause == byRunNow:
		err = fmt.Errorf("RunNow: %w", err)
	case j.isImmediate():
		s.log.ManualFailed(j.Name, s.config.Now(), fmt.Errorf("immediate job: %w", err))
		return
	default:
		err = fmt.Errorf("WithStartImmediately: %w", err)
	}
	if errors.Is(err, claim.ErrTickOverlap) {
		s.log.ManualSkipped(j.Name, s.config.Now(), err)
	} else {
		s.log.ManualFailed(j.Name, s.config.Now(), err)
	}
}
