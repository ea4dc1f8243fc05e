package once

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
)

// This file makes the transaction of a run. The examples are about an hourly job.

// A Run is a run that this replica has claimed.
type Run struct {
	At            time.Time
	Manual, Rerun bool
	// Work is the job's function. Its period starts at previous.
	Work func(ctx context.Context, previous time.Time) error
}

// isRequest reports whether an operator has asked for the run.
func (r Run) isRequest() bool { return r.Manual || r.Rerun }

// Call calls r.Work in a transaction that moves the checkpoint to the run's tick. It returns nil
// only if that tick has committed.
//
// An error of the Store does not prove a rollback. So after an error, Call reads from the stored
// checkpoint whether the tick has committed.
func (j *Job) Call(ctx context.Context, r Run) error {
	isFirst := j.neverCalled.Swap(0) == r.At.UnixMilli() || r.Manual
	var failed atomic.Bool
	work := r.Work
	r.Work = func(ctx context.Context, previous time.Time) error {
		err := work(ctx, previous)
		failed.Store(err != nil)
		return err
	}
	called, stored, err := j.commitWithRetry(ctx, r)
	if err != nil {
		j.runFailed.Store(true)
	}
	switch {
	case err == nil:
	case !called && isFirst && !r.Rerun:
		// No replica of this service has called the job for this tick. If the checkpoint shows the
		// tick as done all the same, another service shares the table. That service's commit must
		// not count as this run's success.
		//
		// This case excludes reruns, and attempts after one that may have called the job. There,
		// the checkpoint can show the late commit of an earlier attempt.
		return fmt.Errorf("%s%w", ledger.NotStarted, err)
	case !stored.Done.Equal(r.At):
		return err
	case failed.Load():
		// The job has failed after a statement that commits, such as TRUNCATE on MySQL. The tick
		// cannot run again, but it is no success.
		return fmt.Errorf("%s%w", ledger.NotRepeated, err)
	case called: // the answer to COMMIT was lost, or the job has committed by itself
		j.warn("schedule: tick has committed in spite of an error, and is not repeated",
			"at", r.At, "error", safetext.ShortError(err))
	}
	return nil
}

// commitWithRetry commits a run, and tries once more if the copy of the checkpoint was out of date.
// After a failure it returns the stored checkpoint, unless loading the checkpoint fails too.
//
// For example, an operator raises the Done of an hourly job to 09:30. This replica's first
// transaction for 10:00 then fails, because the stored checkpoint differs from the copy. The second
// transaction covers the time from 09:30. There is no third try, so that a checkpoint that keeps
// changing cannot tie up the run's slot and lock.
func (j *Job) commitWithRetry(
	ctx context.Context, r Run,
) (called bool, stored Checkpoint, err error) {
	if r.isRequest() {
		// The loop has not prepared this run, so the copy may be old, and is loaded first. The
		// alarm rings afterwards, because the loop may be asleep in a backoff. The loop should
		// start the next owed tick as soon as a rerun has committed.
		ctx = WithPurpose(ctx, ForRequest)
		defer j.alarm.ring()
		if _, err := j.load(ctx); err != nil {
			return false, Checkpoint{}, err
		}
	}
	from, _ := j.checkpoint()
	for retried := false; ; from = stored {
		if called, err = j.commit(ctx, from, r); err == nil {
			return true, Checkpoint{}, nil
		}
		var loadErr error
		if stored, loadErr = j.load(ctx); loadErr != nil {
			return called, Checkpoint{}, err
		}
		switch {
		case err == errBlocked && r.Manual && j.mayKeepWaiting(ctx, stored):
			// From now on, the manual run waits for its turn like a tick. With ForRequest, the
			// Store would search for a spare connection on every try. It has none, and each search
			// would delay other queries.
			ctx = WithPurpose(ctx, ForTick)
		case called || retried || stored.equal(from):
			return called, stored, err
		default:
			retried = true
		}
	}
}

// mayKeepWaiting reports whether a manual run whose transaction has not begun tries again.
//
// A manual run has no later attempt, so a manual run at 09:30 keeps waiting for a connection. If
// the job is hourly, the run gives up when the tick of 10:00 is due, because its run lock would
// block that tick on all replicas. The tick then covers the manual run's period. The manual run
// also gives up at Shutdown, so that Shutdown need not wait for it.
func (j *Job) mayKeepWaiting(ctx context.Context, c Checkpoint) bool {
	p := j.plan()
	isShuttingDown := j.driver.config.Claims.Err() != nil
	return ctx.Err() == nil && !isShuttingDown && p.due(p.oldest(c)).After(j.now())
}

// commit makes one transaction for a run, and reports whether r.Work was called.
func (j *Job) commit(ctx context.Context, from Checkpoint, r Run) (called bool, err error) {
	p := j.plan()
	previous, err := j.admit(p, from, r)
	if err != nil {
		return false, err
	}
	if p.splitsPeriod(from) && previous.Equal(from.Done) {
		previous, err = j.readPeriodStart(ctx, p, from.Done)
		if err != nil {
			return false, err
		}
	}
	to := p.keepBackfill(from, p.through(r.At), j.now())
	if pool := j.driver.transactions; pool != nil && r.isRequest() {
		place := pool.Occupy() // or a further tick would start, and fail to begin
		defer place.Release()
	}
	called, err = transact(ctx, j.driver.config.Store, j.name, from, to,
		func(ctx context.Context) error {
			j.logDrop(ctx, p, from, previous)
			return r.Work(ctx, previous)
		})
	j.noteBegin(called)
	if err == nil {
		j.remember(to)
	}
	return called, err
}

// readPeriodStart returns the start of the period that contains t, by the history on the nodes.
func (j *Job) readPeriodStart(ctx context.Context, p plan, t time.Time) (time.Time, error) {
	read, err := j.readHistory(ctx)
	// Without a quorum, the history may lack runs, so the start must not be guessed. Suppose that a
	// backfill lowers the Done of an hourly job to 10:20, and that a manual run has ended a period
	// at 10:10. Without that run, periodStart would return 10:00, and ten minutes would be billed
	// twice.
	if err != nil || !read.Answered() {
		return time.Time{}, cmp.Or(err, errNoQuorum)
	}
	return p.periodStart(t, read.Runs().All), nil
}

// CheckRequest returns an error if a manual run or a rerun cannot succeed. If the Store does not
// answer within a second, CheckRequest judges by the copy of the checkpoint.
func (j *Job) CheckRequest(ctx context.Context, at time.Time, manual bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, _ = j.load(ctx)
	c, _ := j.checkpoint()
	j.alarm.ring() // the load may have moved the copy
	_, err := j.admit(j.plan(), c, Run{At: at, Manual: manual})
	return err
}

// admit returns where the period of a run starts, or why the run may not move the checkpoint.
func (j *Job) admit(p plan, c Checkpoint, r Run) (previous time.Time, err error) {
	switch oldest, allowed := p.oldest(c), p.allows(c, r.At, r.Manual); {
	case !allowed && oldest.After(r.At) && r.At.After(c.Done):
		// The tick of 10:00 has failed, and the job was then moved to 10:30. Done is still 09:00.
		return previous, errors.New("schedule: not run: an edit of the job has removed this tick")
	case !allowed && oldest.After(r.At):
		return previous, errors.New("schedule: not run: the job's checkpoint has passed this tick")
	case !allowed:
		return previous, fmt.Errorf(
			"schedule: not run: the tick at %s must first commit, or be given up",
			oldest.Format(claim.TimeLayout))
	case r.Manual:
		return j.admitManual(p, c, r.At)
	}
	return p.previous(c), nil
}

// admitManual is the rest of admit for a manual run, which follows Done and overtakes no tick.
func (j *Job) admitManual(p plan, c Checkpoint, at time.Time) (previous time.Time, err error) {
	previous = p.previous(c)
	if !at.After(previous) {
		if !j.ownsTimeBeforeStart(p, c) {
			return previous, fmt.Errorf(
				"schedule: not run: by Since or WithStartAt, the next period starts at %s",
				previous.Format(claim.TimeLayout))
		}
		previous = p.ended(c)
	}
	switch {
	case p.leavesRest(c.Done) && j.config.Host.HasJob(p.isNewName):
		err = errors.New("schedule: not run: another job starts at WithStopAt, as in a rename, and" +
			" covers this period; if it is unrelated, set WithStopAt a second later")
	case p.isPassed(at):
		// A manual run at 10:00:00.001 would store that time as Done. But such a Done means that
		// the tick of 10:00 was passed without a commit (plan.isPassed). The next period would then
		// start at 10:00, and overlap the manual run's period.
		err = errors.New("schedule: not run: a tick is only a millisecond earlier; try again")
	}
	return previous, err
}

// ownsTimeBeforeStart reports whether a manual run may cover time that precedes the job's next
// period. For example, a new job with a WithStartAt of 12:00 may be triggered at 09:30. That is
// refused only if the time before 09:30 was given up, or belongs to another job.
func (j *Job) ownsTimeBeforeStart(p plan, c Checkpoint) bool {
	// The job has owed the tick of 09:00, and WithStartAt has given that up with its period.
	if p.dropsTicks(c) {
		return false
	}
	// The row was disabled, and returns only at a Since of 09:45. The run would bill its absence.
	if !p.enabledAt(c).IsZero() {
		return false
	}
	// In a rename, the job with the old name covers the time until this job's first period.
	return !j.config.Host.HasJob(p.isOldName)
}

// logDrop logs the ticks or the time that Since or WithStartAt gives up before the period that
// starts at the time previous. It is called before the commit, because the replica may die right
// after the commit.
func (j *Job) logDrop(ctx context.Context, p plan, c Checkpoint, previous time.Time) {
	switch ended := p.ended(c); {
	case p.dropsTicks(c) && (previous.After(ended) || !p.isBackfilling(c)):
		// Owed ticks are left out. That gets a warning even if a period of a new schedule covers
		// their time. A backfill gets the warning only if it leaves a gap, because its Next is no
		// tick: in an hourly backfill from 09:00, a WithStartAt of 09:30 leaves out nothing.
		j.warnOfDrop(c.Next, ended, previous)
	case previous.After(ended) && j.mayHaveRun(ctx, ended):
		j.logGap("WithStartAt", ended, previous)
	}
}

// mayHaveRun reads the history, and reports whether the job may have had a run at or before the
// given time. If it had none, the time before its first period is no gap. After a rename, for
// example, the job with the old name has covered that time.
func (j *Job) mayHaveRun(ctx context.Context, through time.Time) bool {
	read, _ := j.driver.config.Access.Engine.Jobs().ReadJob(ctx, j.name)
	if !read.Answered() {
		return true // a needless line in the log is better than a gap without one
	}
	runs := read.Runs().All // empty if Redis has lost its data since this run's claim
	return len(runs) > 0 && !runs[0].At.After(through)
}

// gapAdvice names the remedy for a gap. A backfill would also run all later ticks.
const gapAdvice = "to run only those, see docs/exactly-once.md#fill-a-gap"

func (j *Job) warnOfDrop(first, from, through time.Time) {
	j.warn("schedule: owed ticks before the row's Since or WithStartAt were left out; "+gapAdvice,
		"first", first, "from", from, "through", through)
}
