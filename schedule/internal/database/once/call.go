package once

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/errtext"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// This file runs a job's function in the transaction that moves the job's checkpoint. The examples
// are about an hourly job.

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
	ctx, endStay := j.beginStay(ctx, r)
	defer endStay()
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
		// Neither this attempt nor an earlier one has called the job for this tick, so the run has
		// failed, whatever the checkpoint shows. If the checkpoint shows the tick as done, another
		// service shares the table. That service's commit must not count as this run's success.
		//
		// A rerun goes on to the cases below, and so does a tick whose earlier attempt may have
		// called the job. For such runs, the checkpoint may show a late commit of the earlier
		// attempt.
		return fmt.Errorf("%s%w", ledger.NotStarted, err)
	case !stored.Done.Equal(r.At):
		return err
	case failed.Load():
		// The checkpoint has moved, although the job's function has failed. The function has run a
		// statement that commits the transaction, such as TRUNCATE on MySQL, and has failed
		// afterwards. The tick cannot run again, but must not count as a success.
		return fmt.Errorf("%s%w", ledger.NotRepeated, err)
	case called: // the answer to COMMIT was lost, or the job has committed by itself
		j.warn("schedule: tick has committed in spite of an error, and is not repeated",
			"at", r.At, "error", errtext.Short(err))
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
		// A manual run or a rerun does not come from the job's loop, which keeps the copy of the
		// checkpoint up to date. So load the checkpoint first. Afterwards, wake the loop with the
		// alarm. The loop may be asleep in the backoff of a failed tick, and should start the next
		// owed tick as soon as a rerun of the failed tick has committed.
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
			// The transaction could not begin, so the manual run now waits in line like a tick.
			// With ForRequest, the Store would look for a spare connection on every try. The first
			// try has found none, and each further search would delay other queries.
			ctx = WithPurpose(ctx, ForTick)
		case called || retried || stored.equal(from):
			return called, stored, err
		default:
			retried = true
		}
	}
}

// mayKeepWaiting reports whether a manual run should try again after its transaction could not
// begin, as when the database has no free connection.
//
// A manual run that fails is never retried, so it waits as long as it can. Suppose that an hourly
// job is triggered at 09:30. The run gives up when the tick of 10:00 is due, because the run holds
// the run lock, and would block that tick on all replicas. The period of 10:00 then includes the
// time that the manual run would have covered. The run also gives up at Shutdown, so that Shutdown
// need not wait.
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
	// Look for the start of a whole period only if the period would start at Done. Suppose that a
	// row was created at 09:30, and is backfilled from 06:20. Then previous is 09:30, and must not
	// change. An earlier start would cover hours in which the row did not exist.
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
		// A manual run at 10:00:00.001 would store that time as Done. But Skip stores the same Done
		// when it gives up the tick of 10:00, and replicas would read the value that way
		// (plan.isPassed). The next period would then start at 10:00, and overlap the manual run's
		// period.
		err = errors.New("schedule: not run: a tick is only a millisecond earlier; try again")
	}
	return previous, err
}

// ownsTimeBeforeStart reports whether a manual run is allowed although the job's next period has
// not started yet. For example, a new job with a WithStartAt of 12:00 may be triggered at 09:30.
// The result is false only if the time that the run would cover was given up, or belongs to another
// job.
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

// logDrop logs any owed ticks or time that no run will cover because of Since or WithStartAt. The
// argument previous is the start of the period that is about to run. logDrop is called before the
// commit, because a replica that died right after the commit would never log the gap.
func (j *Job) logDrop(ctx context.Context, p plan, c Checkpoint, previous time.Time) {
	switch ended := p.ended(c); {
	case p.dropsTicks(c) && (previous.After(ended) || !p.isBackfilling(c)):
		// Warn that owed ticks are left out, even if the coming period covers their time. But in a
		// backfill, warn only if there is a gap. Suppose that an hourly job is backfilled from
		// 09:00, and has a WithStartAt of 09:30. Next is then 09:00:00.001, which dropsTicks
		// mistakes for an owed tick before WithStartAt. In fact, nothing is left out.
		j.warnOfDrop(c.Next, ended, previous)
	case previous.After(ended) && j.mayHaveRun(ctx, ended):
		j.logGap("WithStartAt", ended, previous)
	}
}

// mayHaveRun reads the history, and reports whether the job may have had a run at or before the
// given time. logDrop logs no gap for a job without such a run, because the job is new and has left
// nothing out. After a rename, for example, the job with the old name has covered the time before
// the new job's first period.
func (j *Job) mayHaveRun(ctx context.Context, through time.Time) bool {
	read, _ := j.driver.config.Access.Store.ReadJob(ctx, j.name)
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
