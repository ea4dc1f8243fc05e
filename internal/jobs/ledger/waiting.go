package ledger

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A tick has no record while it waits for its catch-up run or for the previous run, because any
// record would mark the tick as taken. Instead, the replicas store a list of waiting ticks on the
// nodes. The list shows only that those times were scheduled, and why the ticks wait. The records
// decide whether a tick may run.

// Waiting returns the ticks that wait for a catch-up run, oldest first. A tick counts if a majority
// of the nodes lists it, unless the tick has been pruned. The lists can be outdated, so a replica
// may already have handled some of the ticks.
func (r Snapshot) Waiting() []time.Time {
	return r.listed(waitingOf, vote.Majority(len(r.nodes)))
}

// WaitingOnAnyNode is like Waiting, but one node is enough.
func (r Snapshot) WaitingOnAnyNode() []time.Time { return r.listed(waitingOf, 1) }

func waitingOf(j *jobscript.Job) []int64 { return j.Waiting }

// WaitingForRun is like Waiting, for the ticks that wait for the previous run to end.
func (r Snapshot) WaitingForRun() []time.Time {
	return r.listed(waitingForRunOf, vote.Majority(len(r.nodes)))
}

func waitingForRunOf(j *jobscript.Job) []int64 { return j.WaitingForRun }

// listed returns the ticks that enough nodes list as waiting, oldest first. The argument listOf
// picks one of a node's two waiting lists, and the argument needed is the minimum number of nodes.
//
// A pruned tick is omitted. It may have run, and its record would be gone.
func (r Snapshot) listed(listOf func(*jobscript.Job) []int64, needed int) (ticks []time.Time) {
	nodes, pruned := make(map[int64]int), r.majority(prunedUpTo)
	for _, j := range r.nodes {
		if j == nil {
			continue
		}
		for _, at := range listOf(j) {
			nodes[at]++
			if nodes[at] == needed && at > pruned {
				ticks = append(ticks, timeOf(at))
			}
		}
	}
	slices.SortFunc(ticks, time.Time.Compare)
	return ticks
}

// ListsWaiting reports whether any node has a list of waiting ticks.
func (r Snapshot) ListsWaiting() bool {
	return slices.ContainsFunc(r.nodes, func(j *jobscript.Job) bool {
		return j != nil && len(j.Waiting)+len(j.WaitingForRun) > 0
	})
}

// stillWaiting filters a stored list of waiting ticks. It removes each tick that a replica has
// taken or reported as lost, because the nodes keep such a tick in the list for a while.
//
// stillWaiting also removes a tick unless the replies of a majority cover the tick's time. Suppose
// that the caller has read only the newest ticks, back to 08:30, and has not asked for 08:00. The
// replies then cannot show whether the tick of 08:00 has run, so that tick must not be shown as
// waiting.
func (m *merger) stillWaiting(listed []time.Time) []time.Time {
	return slices.DeleteFunc(listed, func(at time.Time) bool {
		ms, covering := at.UnixMilli(), 0
		for _, n := range m.nodes {
			if n.Job != nil && (ms > n.omittedUpTo || slices.Contains(m.requested, ms)) {
				covering++
			}
		}
		tick := m.status(ms)
		return covering < vote.Majority(len(m.nodes)) || tick.Token != 0 || tick.Status == StatusLost
	})
}

// mayHaveStarted reports whether some node has a record of the tick, while too few nodes were read
// to show whether the commit succeeded. The tick's status is then StatusUnknown.
//
// Suppose that the tick of 08:00 waits for the previous run, and then starts with records on nodes
// A and B. The nodes still list the tick as waiting for a while. If B is silent, the history has
// only the record on A. Without this check, the history would show the running tick as queued.
func (m *merger) mayHaveStarted(tick TickStatus) bool {
	return tick.Status == StatusUnknown && slices.ContainsFunc(m.nodes, func(n nodeHistory) bool {
		return n.ticks[tick.At.UnixMilli()].Record.Owner != ""
	})
}
