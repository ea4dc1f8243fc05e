package once

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// This file names, writes and reads the states of a checkpoint. It is pure.
//
// Replicas of all releases share the table, which has only Done and Next. So a state is encoded as
// an offset of a millisecond or two in one of those times. A release that does not know a state
// still computes the same owed ticks.
//
//	State         Stored as                   Written by         Read by
//	committed     Done = the tick             plan.through       plan.showsCommit
//	passed        Done = the tick + 1 ms      plan.past          plan.isPassed, plan.ended
//	backfill
//	  requested   Next = Done + 1 ms          an operator        requestsWholePeriods
//	  requested   Next = Done                 an operator        requestsExactStart
//	  in progress Next = Done + 2 ms          plan.keepBackfill  plan.isBackfilling
//	inverted      Next < Done                 an operator        isInverted
//	replacement   Next is 1 ms early          asReplacement      owesBefore, owesFrom
//
// "Passed" means that Done has moved past a tick without running it, as after Skip. A "replacement"
// is stored in place of a checkpoint that has vanished.
//
// The states "committed" and "passed" describe only Done, so they can occur together with the other
// states. Done can also lie between scheduled times, as after a manual run or at the start of a
// job. Next is usually the first tick after Done.
//
// An operator can request a backfill in two forms, which differ in where the first period starts;
// see splitsPeriod and sinceLimitsBackfill.

// ms is the precision of a checkpoint.
const ms = time.Millisecond

const (
	passedOffset      = ms     // from a scheduled time to Done
	requestedOffset   = ms     // from Done to Next
	inProgressOffset  = 2 * ms // from Done to Next
	replacementOffset = ms     // from Next to its usual value
)

// A Checkpoint is a schedule.Checkpoint.
type Checkpoint struct {
	Done time.Time // no tick up to this time runs again, unless a backfill lowers it
	Next time.Time // ticks from this time on are owed
}

func (c Checkpoint) equal(other Checkpoint) bool {
	return c.Done.Equal(other.Done) && c.Next.Equal(other.Next)
}

// through returns the checkpoint of a job that is done through t.
func (p plan) through(t time.Time) Checkpoint { return Checkpoint{wholeMs(t), p.after(t)} }

// showsCommit reports whether Done is a tick that has committed. The result is false after Skip, or
// after an edit that isSetByOperator recognizes, because no run has set Done then. If the result
// were true, the replica would look on the nodes for the run at Done. It would find none, and would
// wrongly warn that another service shares the table.
func (p plan) showsCommit(c Checkpoint) bool { return p.isTick(c.Done) && !c.isSetByOperator() }

// past returns a checkpoint whose next period starts at t, and which does not show t as committed.
// If t is a scheduled time, Done is a millisecond after t.
//
// Suppose that the tick of 10:00 fails, and that Skip gives it up. Done becomes 10:00:00.001. With
// a Done of 10:00, replicas would assume that the tick had committed after all, and would record
// the failed run as a success.
func (p plan) past(t time.Time) Checkpoint {
	c := p.through(t)
	if done := c.Done.Add(passedOffset); p.isPassed(done) {
		c.Done = done
	}
	return c
}

// isPassed reports whether a checkpoint's Done is a millisecond after a scheduled time. Such a Done
// means that the checkpoint has moved past the scheduled time without a run, as after Skip. The
// next period starts at the scheduled time itself.
//
// isPassed knows only the present schedule. Suppose that Skip gives up 10:00, and that an edit then
// removes 10:00 from the schedule. The result is false, and the next period starts a millisecond
// late, at 10:00:00.001.
func (p plan) isPassed(done time.Time) bool {
	all := p.spec.WithoutStart()
	return all.Has(done.Add(-passedOffset)) && !all.Has(done)
}

// ended returns where the last period has ended.
func (p plan) ended(c Checkpoint) time.Time {
	if p.isPassed(c.Done) {
		return c.Done.Add(-passedOffset)
	}
	return c.Done
}

// startingAt returns c with a new Done, so that the next period starts at t. It returns c unchanged
// if t is zero. Next does not change. If t is at or after Next, Done is set just before Next, so
// that the tick at Next is still owed.
func (p plan) startingAt(c Checkpoint, t time.Time) Checkpoint {
	if !t.IsZero() {
		c.Done = p.past(clock.Earlier(t, c.Next.Add(-ms))).Done
	}
	return c
}

// hasReached reports whether Done has reached a row's Since, or is only a millisecond earlier. The
// millisecond matters if Since is itself a tick, such as 11:00. That tick is still owed, so Done
// can move no further than 10:59:59.999 until the tick runs.
func (c Checkpoint) hasReached(since time.Time) bool { return !c.Done.Before(since.Add(-ms)) }

// isSetByOperator reports whether an operator has requested a backfill, or has raised Done past
// Next. In both cases, Done does not show that a tick has committed.
//
// The result is also true for a new row whose Since is a tick. The Done of such a row is a
// millisecond before Next, just as in the request for a backfill.
func (c Checkpoint) isSetByOperator() bool { return c.Next.Sub(c.Done) <= requestedOffset }

// requestsWholePeriods reports whether c asks for all ticks after Done, each with its whole period.
func (c Checkpoint) requestsWholePeriods() bool { return c.Next.Sub(c.Done) == requestedOffset }

// requestsExactStart reports whether c asks for a backfill of all ticks after Done, with a first
// period that starts exactly at Done.
func (c Checkpoint) requestsExactStart() bool { return c.Next.Equal(c.Done) }

// isInverted reports whether an operator has raised Done past Next. A replica then repairs Next.
func (c Checkpoint) isInverted() bool { return c.Next.Before(c.Done) }

// isBackfilling reports whether a backfill is requested or in progress.
func (p plan) isBackfilling(c Checkpoint) bool {
	// An hourly row with a Since of 10:00 starts with a Done of 09:59:59.999, and a Next of 10:00.
	// That looks like the request for a backfill, so startsAtSince excludes it. A backfill repeats
	// ticks that have had a plain run. If a replica without checkpoints had already run 10:00, the
	// tick would run twice.
	startsAtSince := wholeMs(p.since).Equal(c.Done.Add(ms))
	return !c.isInverted() && c.Next.Sub(c.Done) <= inProgressOffset && !startsAtSince
}

// keepBackfill returns the checkpoint to store when a commit or Skip replaces one checkpoint (from)
// with another (to). Normally the result is the new checkpoint unchanged. If a backfill is under
// way and another tick is due, the result has the state "in progress": Next is 2 ms after Done. The
// same ticks are then owed, but all replicas can see the backfill, even after a restart.
//
// Suppose that 11:00 and 12:00 have had plain runs, and are now backfilled. If the commit of 11:00
// set Next to 12:00, the backfill would seem to be over. Replicas would find the plain run of
// 12:00, and would not run that tick again.
func (p plan) keepBackfill(from, to Checkpoint, now time.Time) Checkpoint {
	if p.isBackfilling(from) && !p.due(to.Next).After(now) {
		to.Next = clock.Earlier(to.Next, to.Done.Add(inProgressOffset))
	}
	return to
}

// asReplacement returns a checkpoint that owes the same ticks as c, but whose Next is a millisecond
// earlier. Job.load offers this value to the Store, which inserts it only if the job has no
// checkpoint. The millisecond makes the value differ from the checkpoint that should be stored. So
// if the load returns this value, the replica knows that the stored checkpoint had vanished.
func (c Checkpoint) asReplacement() Checkpoint {
	return Checkpoint{c.Done, c.Next.Add(-replacementOffset)}
}

// owesBefore reports whether Next precedes t, by more than a replacement explains.
func (c Checkpoint) owesBefore(t time.Time) bool { return c.Next.Add(replacementOffset).Before(t) }

// owesFrom reports whether Next is t, apart from the offset of a replacement.
func (c Checkpoint) owesFrom(t time.Time) bool { return t.Sub(c.Next).Abs() <= replacementOffset }

// estimateOwing returns a stand-in for the checkpoint of a job, when only the job's oldest owed
// tick is known. The stand-in shows no commit, and is never stored.
func estimateOwing(oldest time.Time) Checkpoint { return Checkpoint{oldest.Add(-ms), oldest} }
