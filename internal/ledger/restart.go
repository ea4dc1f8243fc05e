package ledger

import (
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file judges a tick from before a restart of most nodes, for which DecideLate returns
// LateForgotten. In its examples, two of three nodes restart at 09:00.
//
// After such a restart, the records no longer prove what happened to the tick of 08:00. If a power
// cut at 08:00 has prevented the run, the tick must be reported. But perhaps the tick ran on the
// two nodes, and the third node was merely offline at 08:00. A report would then be false.

// LacksResult reports whether the result of the tick scheduled at the given time, in ms, is missing
// although a node should have it. That requires all of the following:
//
//   - A node has kept its data, or has stored the schedule, since before the tick.
//   - No node has pruned that period.
//   - No node has a tick record that promises no result.
//   - Later ticks do not show that the tick was handled.
//
// After a restart, a missing result proves nothing, because the restored data may be old. It is
// still a reason to report the tick.
func (r Snapshot) LacksResult(at int64, description string) (lacks bool) {
	for i, j := range r.nodes {
		t, has := r.ticks[i][at]
		mayBePruned := j != nil && !has && prunedUpTo(j) >= at
		needsNoResult := t.Record.Owner != "" && !script.PromisesResult(t.Record.State)
		if mayBePruned || needsNoResult {
			return false
		}
		lacks = lacks || shouldHaveResult(j, description, at)
	}
	return lacks && !r.wasHandled(at)
}

// shouldHaveResult reports whether a node's data goes back to before the given scheduled time, in
// ms. If the node has no time of its last restart (j.Since is 0), it may have been emptied just
// now. Only the age of its stored schedule can then show that its data is old enough.
func shouldHaveResult(j *script.Job, description string, at int64) bool {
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
// But a handled tick had records on a majority. So if a majority has data from before the tick,
// including data loaded from disk, and still lacks the tick, no replica handled it.
//
// This is an estimate, and can be wrong both ways for a replica that starts after the restart. A
// frequent job's tick can stay unreported. A rare job's tick can be reported as lost, although it
// ran or was reported before.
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
		later = later || slices.ContainsFunc(ticksOf(j), func(t script.Tick) bool {
			isWellAfter := at+handledWithin.Milliseconds() < t.At
			return isWellAfter && t.At < restart && showsActiveReplica(t)
		})
	}
	return later && lacking < vote.Majority(len(r.nodes))
}

// showsActiveReplica reports whether the tick t shows that, at its scheduled time, a replica was
// able to handle earlier ticks. A tick of 08:10 is no such evidence in these cases:
//
//   - It was skipped. The run of 08:00 may have blocked it, and lasted until the nodes restarted.
//   - It was reported as lost, or rerun. Either may have happened after the restart. A node may
//     have just a rerun's record or just its result, so both are checked.
func showsActiveReplica(t script.Tick) bool {
	skipped := t.Record.State == script.StateSkip || t.Result.Outcome == script.OutcomeSkip
	rerun := IsRerun(t.Result.Owner) || IsRerun(t.Record.Owner)
	return !skipped && t.Result.Outcome != script.OutcomeLost && !rerun
}

// HasStaleRecord reports whether a node shows the given tick as unfinished, although the tick's run
// was over well before a majority of the nodes restarted. That node has merely missed the result or
// the report.
//
// The proof is two later runs, such as the runs of 08:10 and 08:20. The run of 08:10 held the run
// lock, so the run of 08:00 was over by then. The run of 08:20 started more than handledWithin
// after the run of 08:10 had ended, so the replicas had time to handle the tick of 08:00. Skipped
// ticks and runs after the restart do not count as such runs.
func (r Snapshot) HasStaleRecord(at int64) bool {
	isOpen := func(ticks map[int64]script.Tick) bool { return ticks[at].IsOpen() }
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
	return r.majority(func(j *script.Job) int64 { return j.Since.Milliseconds() })
}
