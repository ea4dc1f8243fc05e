package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// This file computes where periods start. It is pure. The examples are about an hourly job.
//
// The rule is that each period starts where the last one ended, so that no time is billed twice or
// left out. The checkpoint's Done usually gives that time. There are three hard cases:
//
//   - The job has no checkpoint yet.
//   - The job's checkpoint has vanished.
//   - The job's Since or WithStartAt says that some time after Done must not be covered.
//
// A "plain" run is one without WithExactlyOnce, so it has moved no checkpoint.

// maxPeriod is the longest time between two scheduled times: that of February 29, with a margin.
const maxPeriod = 10 * 365 * 24 * time.Hour

// maxStandbyLag is how much a failover of the database is assumed to lose.
const maxStandbyLag = time.Minute

// lastTime returns the newest scheduled time up to t, or zero. It ignores Since and WithStartAt.
func (p plan) lastTime(t time.Time) time.Time {
	all, end := p.spec.WithoutStart(), wholeMs(t).Add(ms-1)
	for _, window := range []time.Duration{time.Hour, 32 * 24 * time.Hour, maxPeriod} {
		if last := all.LastTime(end.Add(-window), end); !last.IsZero() {
			return wholeMs(last)
		}
	}
	return time.Time{}
}

// initial returns the checkpoint of a new job.
func (p plan) initial() Checkpoint {
	// A row can be edited before its first checkpoint is stored, as while the database is down. If
	// it was created at 09:10 and edited at 09:30, its first period must still start at 09:10.
	if p.former != nil {
		return p.former.initial()
	}
	c := p.through(p.start(time.Time{}))
	switch {
	case p.spec.IsOneTime(), p.startsWhenStored():
		return c
	case p.since.After(c.Done):
		return p.startingAt(c, p.since)
	}
	// Two kinds of jobs get here: a job with a WithStartAt but no Since, and a row whose Since is
	// so old that plan.start leaves out its first ticks. The first period starts at the last
	// scheduled time at or before c.Done, unless Since is later.
	//
	// Suppose that a new row has a Since of last month. Only the ticks of the last six days run
	// (maxReach). A first period from Since would also cover the weeks before those ticks.
	return p.startingAt(c, clock.Later(p.since, p.lastTime(c.Done)))
}

// startsWhenStored reports whether nothing in a recurring job says where its first period starts.
func (p plan) startsWhenStored() bool {
	return !p.spec.IsOneTime() && p.since.IsZero() && p.spec.Bounds.StartAt.IsZero()
}

// continuing returns the first checkpoint of a job that may have run before. c is the checkpoint
// that the job would get if it were new, and runs is the job's history.
func (p plan) continuing(c Checkpoint, runs []ledger.Run) Checkpoint {
	for _, r := range slices.Backward(runs) {
		switch at := p.scheduledTime(r); {
		case at.After(c.Done):
			// Ignore a run after c.Done, which facts.ranPlain handles. Suppose that this replica
			// gets the job at 09:59, so that Next is 10:00. A replica without checkpoints then runs
			// the tick of 10:00. Starting the period at that run would set Done to 09:59:59.999.
			// But a Done that is 1 ms before Next requests a backfill, so 10:00 would run again.
		case r.HasCheckpoint:
			// The job has had a checkpoint before. Suppose that the job ran at 09:00, and that an
			// operator then removed it and deleted its checkpoint. The deletion gives up the ticks
			// that follow. If the job is added again at 12:30, its first period therefore starts at
			// 12:00, and not at 09:00.
			return p.startingAt(c, clock.Later(at, p.lastTime(c.Done)))
		case !r.Manual:
			// The job gains WithExactlyOnce, and continues from its tick of 09:00. A plain manual
			// run at 09:20 is ignored, because it had no period. Starting at 09:20 would leave out
			// 20 minutes.
			return p.startingAt(c, at)
		}
	}
	return c
}

// lastPlainTick returns the tick from which a job continues when it gains WithExactlyOnce. That is
// the newest tick in runs, not counting manual runs and missed ticks. A tick that was left out on
// purpose, as during a pause, does count.
//
// The result is zero if there is no such tick, if the tick precedes WithStartAt, or if that tick or
// a later run had a checkpoint.
func (p plan) lastPlainTick(runs []ledger.Run) time.Time {
	for _, r := range slices.Backward(runs) {
		switch at := p.scheduledTime(r); {
		case r.HasCheckpoint, at.Before(p.spec.Bounds.StartAt):
			// There is no tick to continue from. If the run had a checkpoint, the job is not
			// gaining WithExactlyOnce now. If the run was at 09:00 and WithStartAt is 12:00, the
			// job must not continue from 09:00, because WithStartAt gives up the ticks in between.
			return time.Time{}
		case r.Manual:
			// It had no period; see continuing.
		case r.Status == ledger.StatusMissed:
			// Ignore a missed tick. The job ran at 09:00, and no replica was up at 10:00.
			// Continuing from 10:00 would leave that tick out for good.
		default:
			return at
		}
	}
	return time.Time{}
}

// scheduledTime returns the time of a run without the offset of WithSpread. With a spread of 13
// minutes, a plain run records the tick of 10:00 as 10:13, and scheduledTime returns 10:00. It
// returns any other time unchanged, such as the time of a manual run or of a run under another
// spread.
func (p plan) scheduledTime(r ledger.Run) time.Time {
	if base := r.At.Add(-p.delay); !r.HasCheckpoint && p.spec.Has(base) {
		return base
	}
	return r.At
}

// replacement returns what to store in place of a checkpoint that has vanished. The argument known
// is this replica's copy of that checkpoint.
//
// A checkpoint can vanish for two reasons, which the replica cannot distinguish:
//
//   - A failover of the database has lost a new checkpoint. The job's owed ticks must still run.
//   - An operator has deleted the checkpoint. No tick that has committed may run again.
//
// So the result is usually the copy. If the copy could repeat a tick or block the job
// (plan.isUnsafeToStore), the result instead gives up the ticks that are due.
// plan.mayHaveLostReminder describes one further exception.
//
// This rule has limits:
//
//   - If a failover loses a checkpoint that has already had a commit, the loss looks like a
//     deletion. Replicas then only log a warning.
//   - If an operator deletes the checkpoint while replicas still have the job, a period that has
//     just committed can be covered again.
//   - A period can also be covered again if a job has a manual run, is removed together with its
//     checkpoint, and is added again before its next tick.
//   - If an operator removes the job and then deletes its checkpoint, no replica logs the gap.
func (p plan) replacement(known Checkpoint, now time.Time) Checkpoint {
	if p.mayHaveLostReminder(known) {
		return p.initial().asReplacement()
	}
	if p.isUnsafeToStore(known, now) {
		c := p.through(now.Add(-p.delay))
		return p.startingAt(c, p.lastTime(c.Done)).asReplacement()
	}
	return known.asReplacement()
}

// mayHaveLostReminder reports whether a failover may have lost a reminder's commit together with
// its checkpoint. A reminder is a one-time job with a single time.
//
// Suppose that a reminder is created at 09:00:00, and commits at once. A failover at 09:00:30 loses
// the checkpoint, and also the data that the run wrote. The replica's copy still shows the reminder
// as done, so storing the copy would lose the reminder. The reminder must run again, as it would on
// a replica that has no copy.
//
// Now suppose that the same reminder is due only at 09:05. By then its checkpoint is older than
// maxStandbyLag, so a failover can no longer make the checkpoint vanish. If the checkpoint does
// vanish, an operator has deleted it, and the reminder must not run again.
func (p plan) mayHaveLostReminder(known Checkpoint) bool {
	if !p.spec.HasOneTick() {
		return false
	}
	hasCommitted := p.isTick(known.Done)
	wasStillNew := known.Done.Sub(p.added) < maxStandbyLag
	return hasCommitted && wasStillNew
}

// isUnsafeToStore reports whether storing the copy of a vanished checkpoint could block the job, or
// repeat a tick. The copy, known, can lack the last commits of other replicas.
func (p plan) isUnsafeToStore(known Checkpoint, now time.Time) bool {
	// A Done in the next year would stop all ticks until then, although its checkpoint is gone.
	if p.isInFuture(known, now) {
		return true
	}
	// An operator may delete a reminder's checkpoint a week after it ran; see maxReach. A copy that
	// lacks the commit would then run the reminder again.
	late := now.Sub(p.due(p.oldest(known)))
	if late >= maxReach {
		return true
	}
	// The copy is unsafe while it owes a due tick. Suppose that the copy of an hourly job is done
	// through 09:00, and it is 10:05. Another replica may have committed the tick of 10:00 before
	// the deletion. At 09:55 no tick is due, so the copy is safe.
	isTickDue := late >= 0
	// But a copy that may be from before the job's first commit is stored even if a tick is due.
	// That is a reminder's copy, or any copy whose Done is not a scheduled time. Suppose that an
	// hourly row is created at 09:59:30, which becomes its Done. A failover loses the checkpoint,
	// and the replica notices only at 10:00. If the copy counted as unsafe, the replica would give
	// up the row's first tick.
	hasCommit := !p.spec.HasOneTick() && p.spec.Has(known.Done)
	return isTickDue && hasCommit
}

// isInFuture reports whether Done is so far in the future that only a wrong clock or a wrong edit
// explains it. A Done up to the row's Since is expected, even if that Since is tomorrow.
func (p plan) isInFuture(c Checkpoint, now time.Time) bool {
	return isAhead(c.Done, clock.Later(now, p.since))
}

// original returns the plan before the edits that this replica has seen.
func (p plan) original() plan {
	for p.former != nil {
		p = *p.former
	}
	return p
}

// stop returns the WithStopAt of a recurring job, or zero.
func (p plan) stop() time.Time {
	if p.spec.IsOneTime() {
		return time.Time{}
	}
	return p.spec.Bounds.StopAt
}

// leavesRest reports whether the job's WithStopAt is the first scheduled time after t. If the job
// is being renamed, the time after t then belongs to the new name.
//
// Suppose that an hourly job stops under its old name at 12:00, and that t is 11:00. The tick of
// 12:00 runs under the new name, and covers 11:00 to 12:00. A manual run under the old name at
// 11:30 would bill 11:00 to 11:30 a second time, so Job.admitManual refuses that run.
func (p plan) leavesRest(t time.Time) bool {
	stop := p.stop()
	p.spec.Bounds.StopAt = time.Time{}
	return p.after(t).Equal(stop)
}

// isOldName reports whether another job stops where this one starts, as in a rename.
func (p plan) isOldName(other spec.Bounds, _ time.Time) bool {
	return other.StopAt.Equal(p.spec.Bounds.StartAt)
}

// isNewName reports whether another job looks like this job under a new name: the other job starts
// where this job stops, and continues this job's periods. The arguments are the bounds and the
// Since of the other job.
//
// Suppose that this job is hourly, and stops at 12:00. Under the new name, the first period must
// start at 11:00, so the other job must have a Since of 11:00, or no Since. Without the check of
// Since, another customer's row that happens to start at 12:00 would be taken for the new name.
// Job.admitManual would then refuse a manual run of this job.
func (p plan) isNewName(other spec.Bounds, since time.Time) bool {
	if !other.StartAt.Equal(p.stop()) {
		return false
	}
	return since.IsZero() || since.Equal(p.lastTime(p.stop()))
}

// dropsTicks reports whether Since or WithStartAt gives up a tick that the checkpoint owes.
func (p plan) dropsTicks(c Checkpoint) bool {
	return c.owesBefore(clock.Later(p.original().earliest(), p.spec.Bounds.StartAt))
}

// isReplacedByEdit reports whether the checkpoint owes ticks from before the row's Since, but an
// edit has removed all of them from the schedule, as far as this replica knows. The argument oldest
// is the result of plan.oldest.
//
// Suppose that an hourly row is done through 09:00, and owes 10:00. At 10:30, an edit makes the row
// daily at 15:00. The result is true, so the function decide raises Next to 15:00. Done stays, so
// the next period starts at 09:00.
//
// The function decide makes that move before it starts any run. So the result must be false after
// the move, or the replica would repeat the move forever, and never run a tick.
func (p plan) isReplacedByEdit(c Checkpoint, oldest time.Time) bool {
	owesBeforeSince := c.owesBefore(p.earliest())
	// The new schedule may keep an owed tick, which must then run. Suppose that an hourly row owes
	// 10:00, and is changed at 10:30 to every second hour. The oldest tick is still 10:00. A move
	// would leave Next at 10:00, and so would be repeated forever.
	keepsOwedTick := oldest.Before(p.earliest())
	if !owesBeforeSince || keepsOwedTick {
		return false
	}
	// Next must not move if the edit sets a WithStartAt that is after Next. Such an edit gives up
	// the owed ticks with their periods. plan.previous detects that case by comparing Next with
	// WithStartAt. If Next were raised, the next period would cover the ticks that were given up.
	if c.owesBefore(p.spec.Bounds.StartAt) {
		return false
	}
	// Next must not move during a backfill. Suppose that an operator lowers both Since and the
	// checkpoint to 06:00. A replica may read the lowered checkpoint while it still has the old
	// Since. If that replica raised Next, the checkpoint would no longer request a backfill, and
	// the ticks before the old Since would not run.
	return !p.isBackfilling(c)
}

// previous returns where the next period starts. That is the end of the last period (plan.ended),
// unless Since or WithStartAt gives up the time that follows it.
func (p plan) previous(c Checkpoint) time.Time {
	start, startAt := p.ended(c), p.spec.Bounds.StartAt
	// A job is done through 09:00, and gets a WithStartAt of 12:00. That gives up the ticks of
	// 10:00 and 11:00 with their periods, so the tick of 12:00 covers only the time from 11:00.
	givesUpOwedTick := c.owesBefore(startAt)
	if p.awaitsStartAt(c) || givesUpOwedTick {
		start = clock.Later(start, p.lastTime(startAt.Add(-ms)))
	}
	// Start the period at the row's Since, if the row did not exist or was absent before that time.
	// Suppose that a row was created at 09:30, and an operator lowers its Done to 06:00 for a
	// backfill. A period from 06:00 would cover hours in which the row did not exist.
	if since := p.resumesAt(c); since.After(start) {
		start = clock.Earlier(since, p.oldest(c).Add(-ms)) // Since can be the tick itself
	}
	return start
}

// awaitsStartAt reports whether the next period starts at the last scheduled time before
// WithStartAt, instead of at Done.
//
// The first checkpoint of a job ignores WithStartAt, because the application may still correct that
// time. Suppose that an hourly job is to change its name at 12:00. A job with the new name and a
// WithStartAt of 12:00 is deployed at 09:20, so its checkpoint is done through 09:00. But the old
// name still runs the ticks of 10:00 and 11:00. A first period from 09:00 would bill those two
// hours twice.
func (p plan) awaitsStartAt(c Checkpoint) bool {
	ended := p.ended(c)
	startsLater := p.spec.Bounds.StartAt.After(ended)
	// If the job is a row with a Since of 09:00, its first period does start there.
	startsAtSince := !ended.After(p.since)
	if !startsLater || startsAtSince {
		return false
	}
	// The result is true only if no commit has set Done (plan.isPassed). Suppose that WithStartAt
	// is 12:00, and that a manual run has committed at 09:30. The next period must start at 09:30.
	// If it started at 11:00, no run would cover the time from 09:30 to 11:00.
	return p.isPassed(c.Done)
}

// holdsBackTick reports whether the row's Since leaves out a scheduled time after t.
func (p plan) holdsBackTick(t time.Time) bool {
	return !p.since.IsZero() && p.lastTime(p.earliest().Add(-ms)).After(t)
}
