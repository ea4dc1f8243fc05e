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
//	replacement   Next = its usual - 1 ms     asReplacement      owesBefore, owesFrom
//
// The states "committed" and "passed" describe Done, and combine with the other states. Done can
// also lie between scheduled times, as after a manual run or at the start of a job. Next is usually
// the first tick after Done.
//
// The two forms of a request differ in where the first period starts; see splitsPeriod and
// sinceLimitsBackfill.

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

// showsCommit reports whether Done is a tick that has committed. It is false after Skip or an
// operator's edit, because no run has set Done then. A replica that looked for such a run would
// find none, and would wrongly warn that another service shares the table.
func (p plan) showsCommit(c Checkpoint) bool { return p.isTick(c.Done) && !c.isSetByOperator() }

// past returns the checkpoint of a job whose next period starts at t, without a commit.
//
// If Skip gives up the tick of 10:00, Done becomes 10:00:00.001. With a Done of 10:00, replicas
// would take the tick for committed, and record its failed run as a success.
func (p plan) past(t time.Time) Checkpoint {
	c := p.through(t)
	if done := c.Done.Add(passedOffset); p.isPassed(done) {
		c.Done = done
	}
	return c
}

// isPassed reports whether the time done, a checkpoint's Done, is a millisecond after a scheduled
// time. That offset means that the scheduled time was passed without a commit, as by Skip. The next
// period starts at the scheduled time.
//
// If the schedule changes right after Skip, the state is not recognized, and the next period starts
// a millisecond late.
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

// startingAt returns a checkpoint with the ticks of c, whose next period starts at t. It returns c
// if t is zero. Done stays before Next, so that a tick at t is still owed.
func (p plan) startingAt(c Checkpoint, t time.Time) Checkpoint {
	if !t.IsZero() {
		c.Done = p.past(clock.Earlier(t, c.Next.Add(-ms))).Done
	}
	return c
}

// hasReached reports whether all time before a row's Since is done. It allows Done to be a
// millisecond earlier than Since: if Since is itself a tick, Done stops there, because that tick is
// still owed.
func (c Checkpoint) hasReached(since time.Time) bool { return !c.Done.Before(since.Add(-ms)) }

// isSetByOperator reports whether c requests a backfill or is inverted. In both states, Done proves
// no commit. The result is also true for the first checkpoint of a row whose Since is a tick,
// because that checkpoint looks like a request.
func (c Checkpoint) isSetByOperator() bool { return c.Next.Sub(c.Done) <= requestedOffset }

// requestsWholePeriods reports whether c asks for all ticks after Done, each with its whole period.
func (c Checkpoint) requestsWholePeriods() bool { return c.Next.Sub(c.Done) == requestedOffset }

// requestsExactStart reports whether c asks for all ticks after Done, and for a first period that
// starts exactly there.
func (c Checkpoint) requestsExactStart() bool { return c.Next.Equal(c.Done) }

// isInverted reports whether an operator has raised Done past Next. A replica then repairs Next.
func (c Checkpoint) isInverted() bool { return c.Next.Before(c.Done) }

// isBackfilling reports whether a backfill is requested or in progress.
func (p plan) isBackfilling(c Checkpoint) bool {
	// An hourly row with a Since of 10:00 starts with a Done of 09:59:59.999, and a Next of 10:00.
	// If that checkpoint counted as a backfill, a tick that has already had a plain run would run
	// again.
	startsAtSince := wholeMs(p.since).Equal(c.Done.Add(ms))
	return !c.isInverted() && c.Next.Sub(c.Done) <= inProgressOffset && !startsAtSince
}

// keepBackfill returns the checkpoint to store for a move between the two given checkpoints. If the
// move is part of a backfill and another tick is due, the result has the state "in progress". That
// state owes the same ticks as the usual Next, but shows the backfill to all replicas, also after a
// restart.
//
// Suppose that 11:00 and 12:00 ran without a checkpoint, and are backfilled. If the commit of 11:00
// stored the usual Next, replicas would find the old run of 12:00, and move past that tick.
func (p plan) keepBackfill(from, to Checkpoint, now time.Time) Checkpoint {
	if p.isBackfilling(from) && !p.due(to.Next).After(now) {
		to.Next = clock.Earlier(to.Next, to.Done.Add(inProgressOffset))
	}
	return to
}

// asReplacement returns a checkpoint that owes the same ticks as c, but whose Next is a millisecond
// earlier. Job.load offers this value to the Store, which inserts it only if the job has no
// checkpoint. So if the load returns this value, the stored checkpoint had vanished.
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
