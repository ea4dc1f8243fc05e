package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// This file computes where a backfill starts. It is pure. checkpoint.go has the stored states.
//
// A backfill runs past ticks, even those that have committed before. It takes these steps:
//
//  1. An operator lowers the checkpoint with SQL, to the state "requested".
//  2. A replica notices at its next load, and warns that the checkpoint has moved back (Job.load).
//     The replica may start a regular tick before that load. The tick's transaction then fails
//     without calling the job, because the stored checkpoint differs from the replica's copy. That
//     tick runs later, after the older ticks.
//  3. The first tick after Done runs. Its period usually starts at Done, but can start earlier
//     (splitsPeriod) or later (resumesAt). Ticks before Since or WithStartAt do not run.
//  4. Each commit sets Done to its tick. If another tick is due, the commit also stores the state
//     "in progress" (plan.keepBackfill). Skip stores that state in the same way. A tick that rolls
//     back leaves the checkpoint as it was, and is retried.
//  5. Once no further tick is due, the commit sets Next to the next tick, which ends the backfill.
//
// For an hourly job that is backfilled at 12:30:
//
//	After              Done   Next          Period
//	the operator's SQL 10:00  10:00:00.001
//	the tick of 11:00  11:00  11:00:00.002  10:00 to 11:00
//	the tick of 12:00  12:00  13:00         11:00 to 12:00
//
// The state "in progress" distinguishes a backfill from a backlog, in which the job is merely
// behind. Two rules apply to a backlog, but not to a backfill:
//
//   - A tick that has had a plain run does not run again (facts.ranPlain).
//   - If the row's Since is later than an owed tick, the replica assumes that the row was edited or
//     was absent (plan.isReplacedByEdit, Job.checkAbsence).

// splitsPeriod reports whether an operator has asked for a backfill of whole periods, but has set
// Done between two scheduled times. The first period then starts at the result of periodStart,
// instead of at Done.
//
// Suppose that the tick of 11:00 of an hourly job has written statistics for 10:00 to 11:00. An
// operator lowers Done to 10:20, and the repeated tick overwrites them. If that tick covered only
// the time from 10:20, the statistics would lack the first 20 minutes.
func (p plan) splitsPeriod(c Checkpoint) bool {
	// The call of isBackfilling excludes a checkpoint that only looks like a request. Suppose that
	// an hourly row returns from an absence with a Since of 11:00. Its Next is then 11:00, and its
	// Done is a millisecond earlier, just as in a request. If the tick of 11:00 got a whole period,
	// that period could start at 10:00, and so bill the absence.
	if !c.requestsWholePeriods() || !p.isBackfilling(c) {
		return false
	}
	// If Done is 10:00, the period starts there, and the tick needs no read of the history.
	return !p.spec.IsOneTime() && !p.spec.Has(c.Done)
}

// periodStart returns the start of the period that contains t. For an hourly job and a t of 10:20,
// the start is usually 10:00. The start is 10:10 if the row's Since is 10:10. It is also 10:10 if a
// manual run, or a tick of a former schedule, has already covered the time up to 10:10.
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
		// No backfill is requested: the row's own commit has set Done to 06:00. So the Since of
		// 09:30 may come from an edit, which must leave no gap.
		return false
	case c.requestsExactStart():
		// The operator says that a period of the row has ended at 06:00. So the row existed then.
		return false
	case p.spec.Has(c.Next):
		// Next is a scheduled time, so no operator has requested a backfill. A row that is created
		// with a Since of 06:00 starts with a Done of 05:59:59.999, and a Next of 06:00. These
		// times are a millisecond apart, just as in a request. If an edit then raises Since to
		// 09:30, the period must not start at 09:30, because an edit must leave no gap.
		return false
	}
	// A Since of 06:30 leaves out no tick, so the period of 07:00 stays whole.
	return p.original().holdsBackTick(c.Done)
}
