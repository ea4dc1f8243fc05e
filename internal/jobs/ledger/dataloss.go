package ledger

import (
	"slices"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file has the rules of a merger for ticks whose records a restart or pruning may have erased.

// count returns how many nodes have answered, and meet a condition.
func (m *merger) count(meets func(nodeHistory) bool) (nodes int) {
	for _, n := range m.nodes {
		if n.Job != nil && meets(n) {
			nodes++
		}
	}
	return nodes
}

// countIfDecisive is like count, but returns 0 if the others, even silent nodes, are a majority.
// What the counted nodes lack then does not explain why a status is unknown.
func (m *merger) countIfDecisive(lacksData func(nodeHistory) bool) int {
	if nodes := m.count(lacksData); len(m.nodes)-nodes < vote.Majority(len(m.nodes)) {
		return nodes
	}
	return 0
}

// mayBeReplaced reports whether the tick's status may come from nodes that missed a rerun.
//
// Suppose that the tick of 08:00 fails, and that node A is down during its successful rerun. The
// nodes B and C later prune the tick, or leave it out of their replies. The old result on A would
// then show the tick as failed again.
//
// So the status is in doubt if a majority may have had a rerun and no longer shows it. A silent or
// restarted node counts towards that majority too. But at least one node must have pruned or left
// out the tick. Otherwise two silent nodes would be enough, and every failed tick would read as
// unknown during their outage.
func (m *merger) mayBeReplaced(tick TickStatus) bool {
	if !tick.Status.IsRerunnable() {
		return false
	}
	at := tick.At.UnixMilli()
	dropped := 0
	unread := 0
	for _, n := range m.nodes {
		switch t := n.ticks[at]; {
		case t.Record.Owner != "" || t.Result.Owner != "":
		case n.Job == nil:
			unread++
		case at <= n.PrunedUpTo, at <= n.omittedUpTo && !slices.Contains(m.requested, at):
			dropped++ // even if it has restarted since the tick: a rerun may have followed that
		case n.Since.Milliseconds() >= at:
			unread++
		}
	}
	return dropped > 0 && dropped+unread >= vote.Majority(len(m.nodes))
}

// isLeftover reports whether the tick's status is unknown because it is leaving the history.
//
// Suppose that the tick of 08:00 was missed, and that only node A has not pruned it yet. A's record
// names the replica that has reported the tick, which would seem to have run it.
func (m *merger) isLeftover(tick TickStatus) bool {
	at := tick.At.UnixMilli()
	hasPruned := func(n nodeHistory) bool { return at <= n.PrunedUpTo }
	return tick.Status == StatusUnknown && m.count(hasPruned) > 0 && m.countNodesStartingAfter(at) > 0
}

// countNodesStartingAfter counts the nodes whose data starts after a time, in ms, whatever records
// are left; see countIfDecisive.
func (m *merger) countNodesStartingAfter(at int64) int {
	return m.countIfDecisive(func(n nodeHistory) bool { return at <= n.dataSince })
}

// isRestored reports whether the nodes that are not ready after a restart leave the others no
// majority.
func (m *merger) isRestored() bool {
	return m.countIfDecisive(func(n nodeHistory) bool { return n.Restored }) > 0
}

// mayBeOutdated reports whether the tick has no result, and Redis may just have lost that result.
//
// Suppose that Redis restarts at 09:00 from a snapshot of 08:30. The snapshot shows the tick of
// 08:00 as missed or as lost, although a run of it succeeded at 08:45. An operator would run it
// again.
func (m *merger) mayBeOutdated(at int64) bool {
	return m.isRestored() && m.count(func(n nodeHistory) bool {
		outcome := n.ticks[at].Result.Outcome
		return outcome != "" && outcome != jobscript.OutcomeTry && outcome != jobscript.OutcomeLost
	}) == 0
}

// restartedBetween reports whether no majority is known to have kept its data between two times, in
// ms. If those are the times of a tick and of its report as lost, the restart may be the cause.
func (m *merger) restartedBetween(from, to int64) bool {
	return m.count(func(n nodeHistory) bool {
		return n.Since.Milliseconds() < from || n.Since.Milliseconds() > to
	}) < vote.Majority(len(m.nodes))
}

// takenBy returns the replica whose run of a tick any node has recorded, or "".
//
// Suppose that the run of 08:00 crashes with records on two nodes, and that one of them restarts
// empty at 08:30. No majority shows the run any more, but the restart has not caused its loss.
func (m *merger) takenBy(at int64) string {
	var newest jobscript.TickRecord
	for _, n := range m.nodes {
		if r := n.ticks[at].Record; jobscript.PromisesResult(r.State) && r.Fencing > newest.Fencing {
			newest = r
		}
	}
	return vote.Identity(newest.Owner)
}
