package takeover

import (
	"slices"
	"time"
)

// maxLead is how far in the future a mark may be and still refuse calls that have not begun. A
// clock that was a year ahead must not stop the jobs for a year. Beyond maxLead, confirm.lua alone
// decides those calls, because only a node can tell a fast predecessor from a slow successor.
const maxLead = 10 * time.Second

// A Node is what one node has stored about the election. See jobstore.LastTick for the fields.
type Node struct {
	Holder, By                string
	Mark, Asked, Since, Ahead time.Duration
}

// lastTick returns the latest tick that the author of the node's mark can have run.
func (n Node) lastTick() time.Duration {
	if n.Asked >= n.Mark {
		return n.Asked
	}
	// The node has only a time that it has capped at its own clock. Assume that the leader's clock
	// agrees with the node's, or with this replica's.
	return n.Mark + max(n.Ahead, 0)
}

// isMarkedBy reports whether the node's mark was stored in the given term.
func (n Node) isMarkedBy(term string) bool { return term != "" && n.By == term }

// testifiesIn reports whether the node's answer counts in the given term. For a leader, it must
// have the lease, or an earlier leader could still add a mark there.
func (n Node) testifiesIn(term string) bool { return term == "" || n.Holder == term }

// leaderOf returns the owner token of the lease that a majority has, or "".
func leaderOf(seen []Node, quorum int) string {
	votes := make(map[string]int)
	for _, n := range seen {
		votes[n.Holder]++
		if votes[n.Holder] == quorum {
			return n.Holder
		}
	}
	return ""
}

// marks derives the bounds of the other replicas' ticks from what the nodes have stored.
type marks struct {
	marked time.Duration // their newest mark that can be a run
	stored time.Duration // their newest mark that a majority was seen to have
	lost   time.Duration // the nodes may have lost marks up to this time
	rival  time.Duration // another replica is known to have led at this time

	nodes     int
	own       string        // owner token of the last term that has read the marks, and then run
	heldUntil time.Duration // no other replica has led between this one's last proof and this time
}

func (m *marks) quorum() int { return m.nodes/2 + 1 }

// learn raises the bounds, and reports whether they are now proven for the given term. That takes a
// majority that holds its lease: no earlier leader can add a mark there, and one of these nodes has
// each earlier mark unless it has lost data. A standby's term is empty. Its bounds only end waits.
func (m *marks) learn(seen []Node, term string, now time.Duration) (proven bool) {
	m.marked = max(m.marked, m.lastStart(seen, term, now))
	m.stored = max(m.stored, m.lastStored(seen, term))
	var losses []time.Duration
	if term == "" {
		losses = make([]time.Duration, m.nodes-len(seen)) // a silent node may have all its data
	}
	for _, n := range seen {
		if n.isMarkedBy(term) && term != m.own { // a run before this read has replaced a mark
			m.lost = max(m.lost, n.lastTick())
		}
		switch {
		case term == "" && n.Since == 0: // it may only await the restart guard's handshake
			losses = append(losses, 0)
		case n.testifiesIn(term):
			losses = append(losses, m.lostUntil(n, now))
		}
	}
	if loss, ok := m.ofMajority(losses); ok {
		m.lost = max(m.lost, loss)
		proven = term != ""
		if m.rival <= loss && loss < now { // a restart has erased any mark of that replica
			m.marked = max(m.marked, m.rival)
		}
	}
	m.limitTo(now)
	return proven
}

// lastStart returns the newest mark of another replica with which a tick can have started.
//
// That takes a mark on a majority. Suppose that two of three nodes are silent from 02:59:58 to
// 03:00:10, so that only the third gets the mark of 03:00:00. The two then prove that this tick has
// not started. A standby that hears only the third keeps waiting for that proof.
func (m *marks) lastStart(seen []Node, term string, now time.Duration) time.Duration {
	var newest, lead time.Duration
	for _, n := range seen {
		mark := m.rivalsMark(n, term)
		newest = max(newest, mark)
		lead = max(lead, mark-n.Mark)
	}
	// Suppose that a leader is 40 s ahead, and starts the tick of 03:00:00 at 02:59:20. A node that
	// restarts at 02:59:25 can have lost that mark, although its data is older than the tick.
	margin := lead + maxLead
	var confirmed []time.Duration // by node, the latest tick that it can have confirmed
	for _, n := range seen {
		if n.testifiesIn(term) {
			confirmed = append(confirmed, max(m.rivalsMark(n, term), m.lostUntil(n, now)+margin))
		}
	}
	switch bound, ok := m.ofMajority(confirmed); {
	case ok:
		return min(newest, bound)
	case term == "":
		return 0
	}
	return newest // a leader's calls do not wait for a proof
}

// lastStored returns the newest mark of another replica that a majority has reached, or 0.
func (m *marks) lastStored(seen []Node, term string) time.Duration {
	if len(seen) < m.quorum() {
		return 0
	}
	var all []time.Duration
	for _, n := range seen {
		all = append(all, m.rivalsMark(n, term))
	}
	slices.Sort(all)
	return all[len(all)-m.quorum()]
}

// rivalsMark returns the latest tick by the node's mark, or 0 unless another replica has stored it.
func (m *marks) rivalsMark(n Node, term string) time.Duration {
	if n.Mark == 0 || n.isMarkedBy(term) || n.isMarkedBy(m.own) {
		return 0
	}
	return n.lastTick()
}

// ofMajority returns the earliest time that a majority of the nodes does not exceed, if times has
// that many. It sorts times.
func (m *marks) ofMajority(times []time.Duration) (bound time.Duration, ok bool) {
	if len(times) < m.quorum() {
		return 0, false
	}
	slices.Sort(times)
	return times[m.quorum()-1], true
}

// lostUntil returns the latest tick of another replica whose mark the node may have lost.
func (m *marks) lostUntil(n Node, now time.Duration) time.Duration {
	switch {
	case n.Since == 0:
		return now
	case n.Since+n.Ahead <= m.heldUntil: // this replica still led when the data began
		return 0
	}
	return n.Since + max(n.Ahead, 0) // the faster clock has fired the later tick
}

// limitTo takes back bounds that a wrong clock has put in the future. They still cover every call
// that has begun.
func (m *marks) limitTo(now time.Duration) {
	if m.marked > now+maxLead {
		m.marked = now
	}
	m.stored = min(m.stored, m.marked)
	m.lost = min(m.lost, now)
}
