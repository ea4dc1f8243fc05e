package recovery

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
)

// WithSpread delays each tick by an offset. The tick's period is its time without that offset. A
// period must run only once, even if the offset changes. In the examples here, an hourly job gets
// an offset of 29 s. A scan finds no run of 01:00:29, and must check whether the period has run at
// 01:00. claim.lua makes the same check for on-time claims.
//
// There are two limits:
//
//   - A period can run twice if its first run has left the history, or if the answering nodes have
//     lost both the record of that run and the old offset.
//   - If the nodes restart at 01:00:10 and have no run of 01:00, the period is reported as lost.

// periodRecords returns the verdict on the period of t. The argument own is the verdict on t alone.
// The result is LateClosed if the period was handled with another offset. It is LateUndecided or
// LateForgotten if the period may have been handled so. Otherwise the result is own.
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
			// 01:00 was handled, or one node has kept the record of 01:00 through a loss of data.
			// So 01:00:29 must not run. If the run of 01:00 was interrupted, the scans recover that
			// run under its own time, 01:00.
			return ledger.LateClosed
		case own == ledger.LateMissed:
			// The nodes have lost the records of 01:00, and only an unfinished report or attempt is
			// left. The period may have run, so it is reported and not caught up.
			own = verdict
		}
	}
	if t.removed { // it has no counterpart in the present schedule
		return own
	}
	return v.describedRecords(t, own)
}

func hasRecord(r ledger.LateRead) bool { return r.Owner != "" }

// describedRecords is like periodRecords, but takes the former offsets from the descriptions of the
// job's other schedules. That covers the periods whose records are gone, or were written without an
// offset by an earlier version.
func (v *view) describedRecords(t pastTick, own ledger.LateVerdict) ledger.LateVerdict {
	for _, f := range v.lineage.all() {
		other := v.lineage.others[f.Description]
		then := other.Counterpart(t.At)
		if then.Equal(t.At) {
			continue
		}
		// If 01:00 has left the history, its period counts as closed, but only if 01:00 was ever
		// due. If the former schedule ended at 00:59:30, 01:00 was never due, and 01:00:29 must
		// still run.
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
			// The verdict on a pruned time is not used. No node can ever decide that time, so t
			// would stay open for good.
			if own != ledger.LateMissed || isPruned || !mayHaveRunEarlier(f, other, t.At) {
				continue
			}
			// The verdict on 01:00 applies to 01:00:29 too: a node that restarted at 01:00:10 has
			// its data for 01:00:29, but may have lost a run of 01:00.
			//
			// There is one exception. With a large offset, the former time can also be a tick of
			// the present schedule. A run at that time belongs to another period. The verdict then
			// applies only if it says that the nodes lack data or were not read.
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

// showsPeriod reports whether r, a node's data for a former time, belongs to the schedule with the
// offset formerOffset. For example, a record of 01:00 with an offset of 60 s belongs to the period
// 00:59. It says nothing about the period 01:00 of a schedule without an offset.
func (v *view) showsPeriod(r ledger.LateRead, then time.Time, formerOffset time.Duration) bool {
	offset := ledger.OffsetOf(r.Owner)
	if r.Owner != "" && offset.Delay == formerOffset {
		return true
	}
	// The offset is unknown if an earlier version wrote the record, or if the node has only the
	// result. Such a run counts for the former schedule, unless the present schedule has a tick at
	// the same time.
	wasHandled := r.Owner != "" || r.Ended
	return wasHandled && !offset.Known && !v.job.Spec.Has(then)
}
