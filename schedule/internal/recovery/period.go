package recovery

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
)

// WithSpread delays each tick by an offset. The tick's period is its time without that offset. A
// period must run only once, even if the offset changes. In the examples here, a job gets an offset
// of 29 s. A scan finds no run of 01:00:29, and must check whether the period has run at 01:00.
// claim.lua makes the same check for on-time claims.
//
// There are two limits:
//
//   - A period can run twice if its first run has left the history. It also can if the answering
//     nodes have lost both its record and the old offset.
//   - If the nodes restart at 01:00:10 and have no run of 01:00, the period is reported as lost.

// periodRecords returns the verdict on a tick's period, given the verdict own on the tick itself.
// It returns LateClosed if the period was handled with another offset, and LateUndecided or
// LateForgotten if that is possible. Otherwise it returns own.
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
			// 01:00 was handled, or one node has kept its record through a loss of data. If its run
			// was interrupted, the scans recover it as 01:00.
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

// describedRecords is periodRecords for records that are gone, or that an earlier version wrote
// without an offset. It takes the offsets from the descriptions of the job's other schedules.
func (v *view) describedRecords(t pastTick, own ledger.LateVerdict) ledger.LateVerdict {
	for _, f := range v.lineage.all() {
		other := v.lineage.others[f.Description]
		then := other.Counterpart(t.At)
		if then.Equal(t.At) {
			continue
		}
		// A tick that has left the history counts as closed. But if the former schedule had ended at
		// 00:59:30, then 01:00 was never due, and 01:00:29 must still run.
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
			// No node can ever decide a pruned time, so that would leave the tick open for good.
			if own != ledger.LateMissed || isPruned || !mayHaveRunEarlier(f, other, t.At) {
				continue
			}
			// A node that has restarted at 01:00:10 knows 01:00:29, but may have lost a run of 01:00.
			// A large offset can make the former time a present tick too. A run at that time is then
			// of another period, and only doubt about the time carries over.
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

// showsPeriod reports whether a node's data for a former time belongs to the schedule with the
// given offset. A record of 01:00 with an offset of 60 s is of the period 00:59, and so does not.
func (v *view) showsPeriod(r ledger.LateRead, then time.Time, formerOffset time.Duration) bool {
	offset := ledger.OffsetOf(r.Owner)
	if r.Owner != "" && offset.Delay == formerOffset {
		return true
	}
	// The offset is unknown if an earlier version wrote the record, or if the node has only the
	// result. The run then counts, unless it can be that of a present tick.
	wasHandled := r.Owner != "" || r.Ended
	return wasHandled && !offset.Known && !v.job.Spec.Has(then)
}
