package ledger

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A tick has no record while it waits for its catch-up run or for the previous run, because any
// record would mark the tick as taken. Instead, the replicas store a list of waiting ticks on the
// nodes. The list shows only that those times were scheduled, and why the ticks wait. The records
// decide whether a tick may run.

// Waiting returns the ticks that a majority lists as waiting for a catch-up run, and has not
// pruned, oldest first. A replica may have handled some of them since.
func (r Snapshot) Waiting() []time.Time {
	return r.listed(waitingOf, vote.Majority(len(r.nodes)))
}

// WaitingOnAnyNode is like Waiting, but one node is enough.
func (r Snapshot) WaitingOnAnyNode() []time.Time { return r.listed(waitingOf, 1) }

func waitingOf(j *script.Job) []int64 { return j.Waiting }

// WaitingForRun is like Waiting, for the ticks that wait for the previous run to end.
func (r Snapshot) WaitingForRun() []time.Time {
	return r.listed(waitingForRunOf, vote.Majority(len(r.nodes)))
}

func waitingForRunOf(j *script.Job) []int64 { return j.WaitingForRun }

// listed returns the ticks that at least the needed number of nodes have in the list that listOf
// selects, oldest first. It omits pruned ticks, which may have run without leaving a record.
func (r Snapshot) listed(listOf func(*script.Job) []int64, needed int) (ticks []time.Time) {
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
	return slices.ContainsFunc(r.nodes, func(j *script.Job) bool {
		return j != nil && len(j.Waiting)+len(j.WaitingForRun) > 0
	})
}

// stillWaiting returns the listed ticks that no replica has taken or reported as lost. A tick stays
// in the stored list for a while after it was taken or reported.
//
// stillWaiting also omits ticks whose records the nodes may have left out of their replies. If a
// read of the newest ticks goes back only to 08:30, it cannot show whether the tick of 08:00 has
// run. That tick is omitted, unless the read has also asked for 08:00.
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

// mayHaveStarted reports whether a node has a record of the tick, and that node would be a majority
// together with the nodes that were not read.
//
// A queued tick stays in the stored list for a while after it has started. Suppose that its record
// is on two nodes, and that one of them is silent. Without this check, the history would show the
// running tick as queued.
func (m *merger) mayHaveStarted(tick TickStatus) bool {
	return tick.Status == StatusUnknown && slices.ContainsFunc(m.nodes, func(n nodeHistory) bool {
		return n.ticks[tick.At.UnixMilli()].Record.Owner != ""
	})
}
