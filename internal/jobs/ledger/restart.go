package ledger

import (
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file judges a tick from before a restart of most nodes, for which DecideLate returns
// LateForgotten. In its examples, two of three nodes restart at 09:00.
//
// After such a restart, the records no longer prove what happened to the tick of 08:00. Suppose
// that the third node has no result for it. Perhaps a power cut prevented the run, and the tick
// must be reported. Or the tick ran with records on the two restarted nodes while the third node
// was offline, and a report would be false. The functions here estimate which is the case.

// LacksResult reports whether some node should have a result for the tick scheduled at the given
// time, in ms. The caller must already know that no node shows a result, as with LateForgotten.
//
// A node should have the result if it has kept its data, or has stored the schedule, since before
// the tick. But LacksResult returns false if one of these facts explains the missing result:
//
//   - A node lacks the tick, and has pruned ticks of that age.
//   - A node's tick record says that no result follows, as for a skipped tick.
//   - Later ticks suggest that the tick was run or reported; see wasHandled.
//
// If LacksResult returns true, the caller treats the tick as possibly unfinished. The tick may
// still have finished, because a restarted node may have loaded an old copy of its data.
func (r Snapshot) LacksResult(at int64, description string) (lacks bool) {
	for i, j := range r.nodes {
		t, has := r.ticks[i][at]
		mayBePruned := j != nil && !has && prunedUpTo(j) >= at
		needsNoResult := t.Record.Owner != "" && !jobscript.PromisesResult(t.Record.State)
		if mayBePruned || needsNoResult {
			return false
		}
		lacks = lacks || shouldHaveResult(j, description, at)
	}
	return lacks && !r.wasHandled(at)
}

// shouldHaveResult reports whether a node's data goes back to before the given scheduled time, in
// ms. If j.Since is 0, the time of the node's last restart is unknown, and the node may have been
// emptied just now. The result is then true only if the node stored the schedule before the tick.
func shouldHaveResult(j *jobscript.Job, description string, at int64) bool {
	hadSchedule := scheduleSince(j, description) < at
	hasOlderData := j != nil && j.Since > 0 && restoredSince(j) < at
	return hadSchedule || hasOlderData
}

// handledWithin is how long running replicas take at most to close an overdue tick.
const handledWithin = 2 * time.Minute

// wasHandled reports whether the given tick was probably run or reported. The evidence is another
// tick that replicas committed: it must be scheduled more than handledWithin later, and before a
// majority of the nodes restarted. If replicas ran the tick of 08:10, they have also run or
// reported the tick of 08:00. A node that lacks the tick of 08:00 was then merely offline.
//
// But a handled tick had records on a majority. So the result is false if a majority has data from
// before the tick, including data loaded from disk, and still lacks the tick.
//
// A replica that starts after the restart has only this estimate, which can be wrong in two ways:
//
//   - A frequent job usually has such a later tick. So a tick that no replica handled can stay
//     unreported.
//   - A rare job often has none. So a tick can be reported as lost, although it ran or was reported
//     before.
func (r Snapshot) wasHandled(at int64) bool {
	restart := r.restartTime()
	later := false
	lacking := 0
	for i, j := range r.nodes {
		if r.ticks[i][at].IsOpen() { // it may have run until the restart; see HasStaleRecord
			return false
		}
		if j != nil && r.ticks[i][at].At == 0 && restoredSince(j) < at {
			lacking++
		}
		later = later || slices.ContainsFunc(ticksOf(j), func(t jobscript.Tick) bool {
			isWellAfter := at+handledWithin.Milliseconds() < t.At
			return isWellAfter && t.At < restart && showsActiveReplica(t)
		})
	}
	return later && lacking < vote.Majority(len(r.nodes))
}

// showsActiveReplica reports whether the tick t shows that, at its scheduled time, a replica was
// able to run or report earlier ticks. Suppose that t is the tick of 08:10, and that the tick of
// 08:00 is in question. Then t is no evidence in these cases:
//
//   - t was skipped. The run of 08:00 may have caused that skip, and may have lasted until the
//     nodes restarted.
//   - t was reported as lost, or was rerun. Either may have happened after the restart. A node may
//     have just a rerun's record or just its result, so both are checked.
func showsActiveReplica(t jobscript.Tick) bool {
	skipped := t.Record.State == jobscript.StateSkip || t.Result.Outcome == jobscript.OutcomeSkip
	rerun := IsRerun(t.Result.Owner) || IsRerun(t.Record.Owner)
	return !skipped && t.Result.Outcome != jobscript.OutcomeLost && !rerun
}

// HasStaleRecord reports whether a node shows the given tick as unfinished, although the tick's run
// was over well before a majority of the nodes restarted. That node has merely missed the result or
// the report.
//
// The proof is two later runs that began before the restart. A skipped tick is not a run. Suppose
// that the given tick is that of 08:00, and that 08:10 and 08:20 have run. The run of 08:10 held
// the run lock, so the run of 08:00 was over by then. The run of 08:20 started more than
// handledWithin after the run of 08:10 had ended. So the replicas had time to retry or report the
// tick of 08:00, if that was needed.
func (r Snapshot) HasStaleRecord(at int64) bool {
	isOpen := func(ticks map[int64]jobscript.Tick) bool { return ticks[at].IsOpen() }
	if !slices.ContainsFunc(r.ticks, isOpen) {
		return false
	}
	restart := r.restartTime()
	firstEnd := int64(math.MaxInt64)
	lastClaim := int64(0)
	for _, run := range r.runsAfter(at) {
		if claim := int64(run.Fencing / 1000); claim < restart {
			firstEnd = min(firstEnd, claim+run.Took.Milliseconds())
			lastClaim = max(lastClaim, claim)
		}
	}
	return lastClaim-firstEnd > handledWithin.Milliseconds()
}

// RestartedSince reports whether so many nodes have restarted since the given time, in ms, that the
// other nodes are no majority. A restart counts even if TrustRestored is set.
func (r Snapshot) RestartedSince(at int64) bool {
	others := 0
	for _, j := range r.nodes {
		if j == nil || j.Since.Milliseconds() < at {
			others++
		}
	}
	return others < vote.Majority(len(r.nodes))
}

// restartTime returns how far back the datasets of a majority of the nodes go, in ms.
func (r Snapshot) restartTime() int64 {
	return r.majority(func(j *jobscript.Job) int64 { return j.Since.Milliseconds() })
}
