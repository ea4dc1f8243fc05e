package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/ledger"
)

// This file computes where a backfill starts. It is pure. checkpoint.go has the stored states.
//
// A backfill runs past ticks, even those that have committed before. It takes these steps:
//
//  1. An operator lowers the checkpoint with SQL, to the state "requested".
//  2. A replica notices at its next load, and warns that the checkpoint has moved back (Job.load).
//     If a tick comes first, its transaction finds another checkpoint than the replica's copy, and
//     fails without calling the job. That tick runs after the older ones.
//  3. The first tick after Done runs. Its period starts at Done, or earlier (splitsPeriod) or later
//     (resumesAt). Since and WithStartAt still limit which ticks there are.
//  4. Each commit sets Done to its tick. While another tick is due, it stores the state "in
//     progress" (plan.keepBackfill). So does Skip. A tick that rolls back leaves the checkpoint as
//     it was, and is retried.
//  5. The first commit after which no tick is due stores the usual Next, which ends the backfill.
//
// For an hourly job that is backfilled at 12:30:
//
//	After              Done   Next          Period
//	the operator's SQL 10:00  10:00:00.001
//	the tick of 11:00  11:00  11:00:00.002  10:00 to 11:00
//	the tick of 12:00  12:00  13:00         11:00 to 12:00
//
// The state "in progress" distinguishes a backfill from a backlog. In a backlog, replicas move past
// ticks that ran without a checkpoint (facts.ranPlain), and take a later Since for an edit or an
// absence (plan.isReplacedByEdit, Job.checkAbsence). In a backfill, they do neither.

// splitsPeriod reports whether an operator has asked for whole periods, but Done is no scheduled
// time. The first period then starts at periodStart.
//
// Suppose that the hourly job is lowered to 10:20. The operator deletes the result of 11:00, which
// covered the time from 10:00. A period from 10:20 would leave out 20 minutes.
func (p plan) splitsPeriod(c Checkpoint) bool {
	// A row that returns with a Since of 11:00 has the form of a request, but is no backfill. A
	// whole period would bill the last hour of its absence.
	if !c.requestsWholePeriods() || !p.isBackfilling(c) {
		return false
	}
	// If Done is 10:00, the period starts there, and the tick needs no read of the history.
	return !p.spec.IsOneTime() && !p.spec.Has(c.Done)
}

// periodStart returns the start of the period that contains t. For a t of 10:20, that is usually
// 10:00. It is 10:10 if the row's Since is 10:10, or if a run has ended a period then. That can be
// a manual run, or a tick of a former schedule.
func (p plan) periodStart(t time.Time, runs []ledger.Run) time.Time {
	start := p.lastTime(t)
	for _, r := range slices.Backward(runs) {
		// A run that failed, or that had no checkpoint, has covered no time.
		endedPeriod := r.HasCheckpoint && r.Status == ledger.StatusDone
		// If Skip gave up the tick of 10:00, the run of 09:00 must not bring its period back.
		if endedPeriod && !r.At.After(t) && !r.At.Before(start) {
			return r.At
		}
	}
	if start.IsZero() {
		return t
	}
	return clock.Later(start, clock.Earlier(wholeMs(p.since), t))
}

// resumesAt returns the Since at which the next period starts after a gap, or zero.
func (p plan) resumesAt(c Checkpoint) time.Time {
	if p.sinceLimitsBackfill(c) {
		return clock.Later(wholeMs(p.original().since), p.enabledAt(c))
	}
	return p.enabledAt(c)
}

// sinceLimitsBackfill reports whether a requested backfill starts at the row's Since instead of
// Done. Suppose that a row was created at 09:30, and is backfilled from 06:00. A period from 06:00
// would cover hours in which the row did not exist.
func (p plan) sinceLimitsBackfill(c Checkpoint) bool {
	switch {
	case !c.isSetByOperator():
		// The row is done through 06:00 by its own commit, so the Since of 09:30 can be an edit's.
		return false
	case c.requestsExactStart():
		// The operator says that a period of the row has ended at 06:00. So the row existed then.
		return false
	case p.spec.Has(c.Next):
		// A row that was created with a Since of 06:00 starts with a Done of 05:59:59.999, and a
		// Next of 06:00. That only looks like a request, and an edit at 09:30 must leave no gap.
		return false
	}
	// A Since of 06:30 leaves out no tick, so the period of 07:00 stays whole.
	return p.original().holdsBackTick(c.Done)
}
