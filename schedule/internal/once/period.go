package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// This file computes where periods start. It is pure.
//
// The rule is that each period starts where the last one ended, so that no time is billed twice or
// left out. The hard cases are those in which the checkpoint does not say where that was: it is
// new, it has vanished, or Since or WithStartAt gives up time. The examples are about an hourly
// job. A "plain" run is one without WithExactlyOnce, so it has moved no checkpoint.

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
	// The job has a WithStartAt but no Since, or its Since is further back than a new job reaches
	// (plan.start). The first period starts no earlier than the last scheduled time up to Done.
	// Otherwise, with a Since of last month, that period would cover all ticks that are too old to
	// run.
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
			// Ignore this run, which facts.ranPlain handles. This replica got the job at 09:59, and
			// an old replica has since run the tick of 10:00. Starting the period at that run would
			// put Done just before Next. That form requests a backfill, so the tick would run
			// twice.
		case r.HasCheckpoint:
			// The hourly job ran at 09:00, was retired, and returns at 12:30. The deletion of its
			// checkpoint has given up the ticks in between, so its period starts at 12:00 instead
			// of 09:00.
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
// the newest tick that had a plain run, or that was left out on purpose, as during a pause. The
// result is zero if there is no such tick since WithStartAt, or if a later run had a checkpoint.
func (p plan) lastPlainTick(runs []ledger.Run) time.Time {
	for _, r := range slices.Backward(runs) {
		switch at := p.scheduledTime(r); {
		case r.HasCheckpoint, at.Before(p.spec.Bounds.StartAt):
			// There is no tick to continue from. Either the job has had a checkpoint before, so
			// WithExactlyOnce is not new. Or the job last ran at 09:00, and its WithStartAt of
			// 12:00 gives up the time in between.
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
// A checkpoint can vanish for two reasons, which the replica cannot distinguish. A failover of the
// database can lose a new checkpoint, and then no tick may be lost. An operator can delete a
// checkpoint, and then no tick that has committed may run again. So the replica stores its copy if
// that is safe, and otherwise gives up the due ticks.
//
// That has limits:
//
//   - A checkpoint that is lost after its first commit looks deleted, so replicas only warn.
//   - A period that has just committed can repeat if the checkpoint is deleted while replicas have
//     the job. It can also repeat if a retired job returns between a manual run and its next tick.
//   - If the checkpoint is deleted after the job was removed, no replica logs the gap.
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
// its checkpoint and all that it wrote. The copy still says that it is done, so storing the copy
// would lose the reminder. It must run again, as it would on a replica that has no copy.
//
// Now suppose that the reminder is due only at 09:05. When it commits, its checkpoint is older than
// maxStandbyLag, and so too old for a failover to lose. If that checkpoint vanishes, an operator
// has deleted it, and the reminder must not run again.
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
	// A copy that shows no commit is stored even if a tick is due. Suppose that an hourly row is
	// created at 09:59:30, and a failover loses its checkpoint. The replica notices only at 10:00.
	// Done is not a scheduled time, which shows that the checkpoint was new. Discarding this copy
	// would lose the row's first tick.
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

// leavesRest reports whether WithStopAt is the first scheduled time after t, as in a rename.
// Suppose that an hourly job stops under its old name at 12:00. It leaves the period from 11:00 to
// 12:00 to the job with the new name. A manual run under the old name at 11:30 would then bill half
// an hour twice.
func (p plan) leavesRest(t time.Time) bool {
	stop := p.stop()
	p.spec.Bounds.StopAt = time.Time{}
	return p.after(t).Equal(stop)
}

// isOldName reports whether another job stops where this one starts, as in a rename.
func (p plan) isOldName(other spec.Bounds, _ time.Time) bool {
	return other.StopAt.Equal(p.spec.Bounds.StartAt)
}

// isNewName reports whether another job starts where this job stops, and continues this job's
// periods, as in a rename. The arguments are the bounds and the Since of the other job.
//
// If this job is hourly and stops at 12:00, the first period under its new name starts at 11:00.
// For that, the other job needs a Since of 11:00, or no Since. Checking the Since rules out the row
// of another customer that also starts at 12:00. Such a row must not block a manual run of this
// job.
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

// isReplacedByEdit reports whether an edit has replaced all ticks that the checkpoint owes before
// the row's Since, as far as this replica knows. The argument oldest is the result of plan.oldest.
//
// For example, a row is done through 09:00, and owes 10:00. At 10:30 it becomes daily at 15:00.
// decide then raises Next to 15:00 and keeps Done, so that the next period starts at 09:00.
//
// The function decide prefers that move to any run. So isReplacedByEdit must be false after the
// move, or the replica would repeat the move forever, and never run a tick.
func (p plan) isReplacedByEdit(c Checkpoint, oldest time.Time) bool {
	owesBeforeSince := c.owesBefore(p.earliest())
	// If the row is changed to every second hour, it keeps the tick of 10:00. That tick must run. A
	// move would leave Next at 10:00, and so be repeated forever.
	keepsOwedTick := oldest.Before(p.earliest())
	if !owesBeforeSince || keepsOwedTick {
		return false
	}
	// If the edit sets a later WithStartAt, the owed ticks are given up, and Next must not move.
	// plan.previous needs the old Next to see that ticks were given up. After a move, the next
	// period would cover their time.
	if c.owesBefore(p.spec.Bounds.StartAt) {
		return false
	}
	// Next must not move during a backfill. For a backfill from 06:00, an operator lowers both
	// Since and the checkpoint. A replica may read the lowered checkpoint while it still has the
	// old Since. Raising Next would then erase the request, and the earlier ticks would not run.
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
	// A row was created at 09:30, and is backfilled from 06:00. Its first period must start at
	// 09:30, or it would cover hours in which the row did not exist.
	if since := p.resumesAt(c); since.After(start) {
		start = clock.Earlier(since, p.oldest(c).Add(-ms)) // Since can be the tick itself
	}
	return start
}

// awaitsStartAt reports whether the next period waits for WithStartAt, instead of starting at Done.
//
// The checkpoint of a new job ignores WithStartAt, which may still be corrected. Suppose that an
// hourly job is renamed at 12:00, and the new name is deployed at 09:20. The new name's checkpoint
// is done through 09:00, but the old name runs through 11:00. A first period from 09:00 would bill
// those two hours twice.
func (p plan) awaitsStartAt(c Checkpoint) bool {
	ended := p.ended(c)
	startsLater := p.spec.Bounds.StartAt.After(ended)
	// If the job is a row with a Since of 09:00, its first period does start there.
	startsAtSince := !ended.After(p.since)
	if !startsLater || startsAtSince {
		return false
	}
	// The period waits for WithStartAt only if Done was passed without a commit. If a manual run
	// has committed at 09:30, the next period must start at 09:30. Otherwise no run would cover the
	// time from 09:30 to 11:00.
	return p.isPassed(c.Done)
}

// holdsBackTick reports whether the row's Since leaves out a scheduled time after t.
func (p plan) holdsBackTick(t time.Time) bool {
	return !p.since.IsZero() && p.lastTime(p.earliest().Add(-ms)).After(t)
}
