package late

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// nodeSteps adds the steps on node i that concern attempt k.
func (m *model) nodeSteps(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.owner == idOf(k) && !s.claims.Has(k) { // a commit is still in flight to the node
		t := s
		t.nodes[i].owner = 0
		steps.Add(t, "node %d: %s's claim key expires", i+1, m.names[k])
	}
	if n.commits.Has(k) {
		m.handleCommit(s, k, i, steps)
	}
	if n.results.Has(k) && !n.behind {
		m.handleResult(s, k, i, steps)
	}
}

func (m *model) handleCommit(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	a := s.attempts[k]
	n.commits.Remove(k)
	field := &n.record
	if a.intent == toReportLost && m.Rules.OwnField {
		field = &n.lost
	}
	if a.earlier > 0 && m.Rules.OwnField {
		field = &n.retry
	}
	wasLost := n.lost != 0 && a.intent != toReportLost
	if wasLost && m.Rules.CommitSeesEnd || m.hasResult(n, a) ||
		*field != 0 && s.attempts[*field-1].token > a.token {
		steps.Add(s, "node %d refuses %s's commit", i+1, m.names[k])
		return
	}
	*field = idOf(k)
	if a.phase == committing {
		n.accepted.Add(k)
	}
	steps.Add(s, "node %d accepts %s's commit", i+1, m.names[k])
}

// handleResult adds the arrival of a result write. The node stores the result and releases the run
// lock. The lock is free once a majority has done so.
func (m *model) handleResult(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.results.Remove(k)
	if m.Runs > 0 {
		m.confirmResult(s, k, i, steps)
		return
	}
	n.ended = true
	left := s.count(func(n *node) bool { return n.results.Has(k) })
	if s.attempts[k].phase == writingResult && s.lock == idOf(k) && nodes-left >= quorum {
		s.done = true
		m.leave(&s, k)
	}
	steps.Add(s, "node %d stores the result of %s's run", i+1, m.names[k])
}
