package wrapper

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/hook/locker"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/ticklog"
)

const (
	// maxStartTries is how often gocron is asked for the run at the start. Its RunNow gives up after
	// 100 ms, which a process that is starting can exceed.
	maxStartTries = 10
	// overlapRetryDelay is the pause of a manual run that waits for another run.
	overlapRetryDelay = 250 * time.Millisecond
	// maxListenerWait is how long RunNow waits for the listeners of the previous run.
	maxListenerWait = 5 * time.Second
	// longWait is the time after which a run at the start that still waits is logged.
	longWait = time.Minute
	// maxRunNow is how many calls of RunNow may wait for one job. Each has a goroutine.
	maxRunNow = 1000
)

// errStopped says that gocron has stopped before it fired a manual run.
var errStopped = errors.New("the scheduler was stopped")

// errRemoved says that gocron has lost a job before it fired a manual run.
var errRemoved = errors.New("the job was removed, replaced or has ended")

// errStopTime ends the claims of a job that has reached its stop time.
var errStopTime = errors.New("the job has reached its stop time")

// errNoTicks says why gocron does not have a job that should run at the start.
var errNoTicks = errors.New("the job was removed, or has no tick before its stop time: for" +
	" a single run, use gocron.OneTimeJob")

// request asks gocron for a run outside the schedule, through any of its handles for the job.
func (j *lockedJob) request(handle gocron.Job, cause runCause) error {
	j.requests.add(cause, j.now())
	err := handle.RunNow()
	if err != nil && j.requests.withdraw(cause) {
		return err
	}
	return nil // if only gocron's answer was late, Lock already has the request
}

// runNow implements RunNow for a job that gocron has.
func (j *lockedJob) runNow(handle gocron.Job) error {
	if j.requests.count(byRunNow)+int(j.runNowClaims.Load()) >= maxRunNow {
		return jobError(j.Name, fmt.Errorf("%w: %w: %d calls are waiting: try again later, and check"+
			" the log for failures of Redis", gocron.ErrJobRunNowFailed, gocron.ErrSchedulerBusy, maxRunNow))
	}
	return j.request(handle, byRunNow)
}

// runAtStart asks for the run of WithStartImmediately, if the job has that option.
func (j *lockedJob) runAtStart() {
	if j.runsAtStart() {
		j.requestStart()
	}
}

// requestStart asks gocron for a run at the start, and logs a failure.
func (j *lockedJob) requestStart() {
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

// runAgain is RunNow for a OneTimeJob that has finished. It adds the job again, as an immediate one.
func (j *lockedJob) runAgain() error {
	if !j.scheduler.table.isStarted() {
		return gocron.ErrJobRunNowFailed
	}
	plan := j.jobPlan
	plan.Schedule = gocron.OneTimeJobSchedule{}
	plan.spec.Schedule = plan.Schedule
	plan.options = gocronx.WithoutStartTime(plan.options)
	again := newLockedJob(j.scheduler, plan)
	again.lastRun = j.lastRun
	again.requests.add(byRunNow, time.Time{})
	_, err := j.scheduler.add(again, j.ID, gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()))
	return err
}

// stopped drops the requests that gocron has not fired before it stopped.
func (j *lockedJob) stopped() {
	for j.requests.withdraw(byRunNow) {
		j.logNotStarted(byRunNow, errStopped)
	}
	j.requests.withdrawOffers()
	j.removeIfFinished()
}

// abandon is called when gocron will fire none of the job's requests any more.
func (j *lockedJob) abandon() {
	j.mu.Lock()
	j.orphaned = true
	j.mu.Unlock()
	j.dropOrphanedRequests()
}

// dropOrphanedRequests logs the calls of RunNow that an abandoned job has left. It waits until the
// job is idle: RemoveJob returns before it takes effect, and a RunNow just after it must find its
// own request, to return gocron's error.
func (j *lockedJob) dropOrphanedRequests() {
	j.mu.Lock()
	dropped := 0
	for j.orphaned && j.users == 0 && j.requests.withdraw(byRunNow) {
		dropped++
	}
	j.mu.Unlock()
	for range dropped {
		j.logNotStarted(byRunNow, errRemoved)
	}
}

// claimManual claims a run that only this replica knows of, and logs a failure.
func (j *lockedJob) claimManual(
	ctx context.Context, turn *turn, cause runCause,
) (*runs.Task, error) {
	if cause == byRunNow {
		run, err := j.claimRunNow(ctx, turn)
		if err != nil {
			j.logNotStarted(cause, err)
		}
		return run, err
	}
	run, err := j.claimAtStart(ctx, turn)
	needless := errors.Is(err, claim.ErrTickPaused) || errors.Is(err, claim.ErrTickOverlap)
	switch {
	case err == nil:
	case j.isImmediate() && errors.Is(context.Cause(ctx), errStopTime):
		j.logNotStarted(cause, errStopTime)
	case j.isImmediate() && ctx.Err() != nil:
		j.requests.addStart() // the next Start runs it, or removeIfFinished logs it
	case j.hasTicks() && (ctx.Err() != nil || needless):
		j.log.Debug("schedule: no run at the start", j.Name, j.localNow(), err)
	case !claim.IsFinal(err): // it goes to the end of gocron's queue
		j.warnOfLongWait()
		j.requestStart()
	default:
		j.logNotStarted(cause, err)
	}
	return run, err
}

// claimRunNow claims the run of RunNow. Only that of a waiting singleton waits for another run.
func (j *lockedJob) claimRunNow(ctx context.Context, turn *turn) (*runs.Task, error) {
	j.runNowClaims.Add(1)
	defer j.runNowClaims.Add(-1)
	switch {
	case j.mustShedCall():
		return nil, errBacklog
	case j.waitingSingleton:
		turn.take(ctx)
		return j.claimWhile(ctx, locker.IgnorePause, isOverlap)
	case j.task.isInListeners(): // one of them may be the caller
		turn.takeWithin(ctx, maxListenerWait)
	}
	turn.takeIfFree()
	return j.claimOnce(ctx, locker.IgnorePause)
}

// claimAtStart claims a run at the start, or that of an immediate job. It first waits for earlier
// runs of the name on this replica, which an Update may just have canceled. It waits for the nodes
// without a limit, unless that would block gocron's queue.
//
// It also waits for another replica's run if that does not replace this one. An immediate job has
// its own arguments. Limited runs count on each replica, so a run at the start that was skipped
// would only move to a later tick.
func (j *lockedJob) claimAtStart(ctx context.Context, turn *turn) (*runs.Task, error) {
	j.takeTurnOrWarn(ctx, turn)
	defer time.AfterFunc(longWait, j.warnOfLongWait).Stop()
	return j.claimWhile(ctx, locker.ObeyPause, func(err error) bool {
		if isOverlap(err) {
			return j.isImmediate() || j.LimitedRuns
		}
		return !claim.IsFinal(err) && j.scheduler.JobsWaitingInQueue() == 0
	})
}

// takeTurnOrWarn waits for the turn. A long queue is no mistake, so it warns only if a single run
// has kept it waiting for long.
func (j *lockedJob) takeTurnOrWarn(ctx context.Context, turn *turn) {
	defer time.AfterFunc(longWait, func() {
		if running, _ := j.scheduler.config.Running.Longest(j.Name); running > longWait/2 {
			j.warnOfLongWait()
		}
	}).Stop()
	turn.take(ctx)
}

func isOverlap(err error) bool { return errors.Is(err, claim.ErrTickOverlap) }

// claimWhile repeats claimOnce while waitsFor accepts its error.
func (j *lockedJob) claimWhile(
	ctx context.Context, pause locker.PauseRule, waitsFor func(error) bool,
) (*runs.Task, error) {
	claims := j.scheduler.turns.claims
	for claims.AcquireUnless(ctx.Done()) {
		run, err := j.claimOnce(ctx, pause)
		claims.Release()
		if !waitsFor(err) {
			return run, err
		}
		clock.Sleep(ctx, overlapRetryDelay)
	}
	return nil, ctx.Err()
}

// claimOnce claims a manual run. An immediate job has the settings of the ticks of its name.
func (j *lockedJob) claimOnce(ctx context.Context, pause locker.PauseRule) (*runs.Task, error) {
	bound := j.bound
	if named := j.scheduler.table.onlyOfName(j.Name); named != nil && j.isImmediate() {
		bound = named.bound
	}
	run, err := j.claims.ClaimManual(ctx, bound, pause)
	j.noteClaim(err)
	return run, err
}

// logNotStarted logs a manual run that will not start.
func (j *lockedJob) logNotStarted(cause runCause, err error) {
	err = ticklog.Reason(err)
	switch {
	case cause == byRunNow:
		err = fmt.Errorf("RunNow: %w", err)
	case j.isImmediate():
		j.log.ManualFailed(j.Name, j.now(), fmt.Errorf("immediate job: %w", err))
		return
	default:
		err = fmt.Errorf("WithStartImmediately: %w", err)
	}
	if errors.Is(err, claim.ErrTickOverlap) {
		j.log.ManualSkipped(j.Name, j.now(), err)
	} else {
		j.log.ManualFailed(j.Name, j.now(), err)
	}
}
