package recovery

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// WithSpread delays each tick by an offset. The tick's period is its time without that offset. A
// period must run only once, even if the offset changes. In the examples here, an hourly job had no
// offset, and now has an offset of 29 s. A scan finds no run of 01:00:29, and must check whether
// the period has already run at its former time, 01:00. claim.lua makes the same check for on-time
// claims.
//
// There are two limits:
//
//   - A period can run twice if its first run has left the history, or if the answering nodes have
//     lost both the record of that run and the old offset.
//   - If the nodes restart at 01:00:10 and have no record of 01:00, the scan cannot tell whether
//     the period has run. The scan reports the period as lost, even if it never ran.

// periodRecords returns the verdict on the period of t, whatever offset the period has run with.
// The argument own is the verdict on the records of t alone. The result is:
//
//   - LateClosed if a replica has handled the period with another offset.
//   - LateUndecided or LateForgotten if the nodes cannot show whether that has happened.
//   - The argument own in all other cases.
func (v *view) periodRecords(t pastTick, own ledger.LateVerdict) ledger.LateVerdict {
	offset := v.job.Spec.Bounds.Offset
	if t.removed {
		offset = t.Offset.Delay
	}
	for _, then := range v.periods()[t.ID()-offset.Milliseconds()] {
		if then == t.ID() {
			continue
		}
		reads := v.Tick(then, v.voters)
		switch verdict := ledger.DecideLate(reads, v.job.Claimer.IsAbandoned); {
		case verdict == ledger.LateMissed:
			// The commit of 01:00 has reached only a minority, so the period has not run.
		case verdict == ledger.LateUndecided:
			own = verdict // a silent node may complete that commit
		case verdict != ledger.LateForgotten, slices.ContainsFunc(reads, hasRecord):
			// Either a replica has taken the period at its former time, 01:00, or most nodes have
			// lost their data but one node still has a record of 01:00. In both cases, t (01:00:29)
			// must not run. If the run of 01:00 was interrupted, the scans recover that run under
			// its own time, 01:00.
			return ledger.LateClosed
		case own == ledger.LateMissed:
			// Most nodes have lost their data for the former time, 01:00, and no node has its tick
			// record. But a node still shows an unfinished report or attempt of 01:00, so the
			// period may have run. So t (01:00:29) gets LateForgotten, and is not caught up as a
			// missed tick.
			own = verdict
		}
	}
	if t.removed { // it has no counterpart in the present schedule
		return own
	}
	return v.describedRecords(t, own)
}

func hasRecord(r ledger.LateRead) bool { return r.Owner != "" }

// ranAtAnotherTime reports whether the period of a tick that only may have started has certainly
// started with another offset.
//
// Suppose that the commit of 01:00 reaches one of five nodes, and that the period then runs at
// 01:00:29. At 01:10, two other nodes restart empty, so that commit may have had a majority.
// Without this rule, WithAttempts would repeat a period that has succeeded.
func (v *view) ranAtAnotherTime(id int64, reads []ledger.LateRead) bool {
	offset := v.Offset(id)
	if !offset.Known || v.hasStarted(reads) {
		return false
	}
	return slices.ContainsFunc(v.periods()[id-offset.Delay.Milliseconds()], func(then int64) bool {
		return v.hasStarted(v.Tick(then, v.voters))
	})
}

// hasStarted reports whether a tick has a result, a further attempt or a report as lost on any
// node, or its record on a majority.
func (v *view) hasStarted(reads []ledger.LateRead) bool {
	showsRun := func(r ledger.LateRead) bool { return r.Ended || r.Attempt > 0 || r.Lost != "" }
	return slices.ContainsFunc(reads, showsRun) || v.job.isTaken(reads)
}

// describedRecords is like periodRecords, but finds the former offsets in another way.
// periodRecords reads them from the tick records. describedRecords reads them from the job's former
// schedules, whose descriptions include the offset. That also works if a period's records are gone,
// or have no offset.
func (v *view) describedRecords(t pastTick, own ledger.LateVerdict) ledger.LateVerdict {
	for _, f := range v.lineage.all() {
		other := v.lineage.others[f.Description]
		then := other.Counterpart(t.At)
		if then.Equal(t.At) {
			continue
		}
		// Suppose that t is 01:00:29, and that its former time, 01:00, is so old that the nodes
		// have pruned it from the history. The period then counts as closed, but only if the former
		// schedule was still in force at 01:00, which formerTime checks. If that schedule ended at
		// 00:59:30, nothing ran at 01:00, and 01:00:29 must still run.
		isPruned := !then.After(v.PrunedUpTo())
		if isPruned && v.lineage.formerTime(t.At).Equal(then) {
			return ledger.LateClosed
		}
		reads := v.Tick(then.UnixMilli(), v.voters)
		verdict := ledger.DecideLate(reads, v.job.Claimer.IsAbandoned)
		recorded := slices.ContainsFunc(reads, func(r ledger.LateRead) bool {
			return v.showsPeriod(r, then, other.Offset)
		})
		if !recorded {
			// No node shows that the period was handled at its former time. If the nodes have
			// pruned that time (isPruned), its verdict must not replace the verdict on t. No later
			// read could decide a pruned time, so t would stay open for good.
			if own != ledger.LateMissed || isPruned || !mayHaveRunEarlier(f, other, t.At) {
				continue
			}
			// Give t (01:00:29) the verdict on its former time (01:00). Suppose that most nodes
			// have restarted at 01:00:10. They show that 01:00:29 has not run, but they may have
			// lost a run of 01:00. A catch-up of 01:00:29 could then repeat the period.
			//
			// There is one exception. With a large offset, the former time can also be a tick of
			// the present schedule. A run at that time belongs to another period, and must not
			// close t. In that case, t gets the verdict only if the nodes lack data or were not
			// read (inDoubt).
			inDoubt := verdict == ledger.LateForgotten || verdict == ledger.LateUndecided
			if inDoubt || !v.job.Spec.Has(then) {
				own = verdict
			}
			continue
		}
		switch verdict { // as in periodRecords
		case ledger.LateMissed:
		case ledger.LateUndecided:
			own = verdict
		default:
			return ledger.LateClosed
		}
	}
	return own
}

// showsPeriod reports whether a node's data shows that a former schedule handled its tick at the
// time then. The argument r is the node's data for that time, and formerOffset is that schedule's
// offset.
//
// Suppose that the former schedule had no offset, and that the record of 01:00 has an offset of
// 60 s. That record belongs to the period 00:59, and says nothing about the period 01:00.
func (v *view) showsPeriod(r ledger.LateRead, then time.Time, formerOffset time.Duration) bool {
	offset := ledger.OffsetOf(r.Owner)
	if r.Owner != "" && offset.Delay == formerOffset {
		return true
	}
	// The offset is unknown if the record's token lacks it, or if the node has a run result but no
	// record. Such a run counts for the former schedule. But if the present schedule also has a tick
	// at that time, the run may belong to that tick, and does not count.
	wasHandled := r.Owner != "" || r.Ended
	return wasHandled && !offset.Known && !v.job.Spec.Has(then)
}
