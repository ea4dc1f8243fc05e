package request

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// nodeSteps adds the messages that can arrive at node i, the steps of its clock, and its restart.
func (m *model) nodeSteps(s State, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.commit != 0 {
		m.handleCommit(s, i, steps)
	}
	for k := token(1); k <= s.newest; k++ {
		if s.hasRun(k) && s.acceptsResult(n, k) {
			t := s
			t.nodes[i].result, t.nodes[i].ended, t.nodes[i].retry = k, true, 0
			steps.Add(t, "node %d stores the result of run %d", i+1, k)
		}
	}
	if n.behind && s.made == m.Requests {
		t := s
		t.nodes[i].behind = false
		steps.Add(t, "node %d's clock reaches the time of request %d", i+1, s.made)
	}
	if m.Deadline && s.made > 0 && !n.expired && !(n.behind && m.Requests == 1) {
		t := s
		t.nodes[i].expired = true
		steps.Add(t, "node %d's clock passes the deadline of request 1", i+1)
	}
	if s.restarts > 0 {
		t := s
		t.restarts--
		t.nodes[i] = m.restarted(n, s.made)
		steps.Fault(t, "node %d RESTARTS empty", i+1)
	}
}

// restarted returns n with an empty dataset. If n's clock is behind, the new dataset appears to be
// older than the last request.
func (m *model) restarted(n *node, requests uint8) node {
	newer := bitset.Of(int(requests)) - 1
	if n.behind {
		newer.Remove(int(m.Requests) - 1)
	}
	return node{wiped: true, newer: newer, behind: n.behind, expired: n.expired}
}

// hasRun reports whether claim k has started a run.
func (s *State) hasRun(k token) bool {
	return s.acted.Has(int(k)) && s.claims[k].intent != toReportMissed
}

// acceptsResult mirrors result.lua: a run result replaces anything but a later record, retry or run.
func (s *State) acceptsResult(n *node, k token) bool {
	isLost := s.claims[n.result].intent == toReportLost
	return n.record <= k && (n.result <= k || isLost) && !(n.ended && n.result == k)
}

// handleCommit adds the arrival of a commit at node i.
func (m *model) handleCommit(s State, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	k := n.commit
	n.commit = 0
	if m.refuses(&s, n, k) {
		steps.Add(s, "node %d refuses commit %d", i+1, k)
		return
	}
	switch s.claims[k].intent {
	case toRunFirst, toReportMissed:
		n.record = k
	case toRetry:
		n.result, n.retry = k, k
	case toReportLost:
		n.result = k
	case toTrigger, toRerun:
		n.record, n.result, n.retry, n.ended = k, 0, 0, false
	}
	if k == s.newest {
		s.accepted++
	}
	steps.Add(s, "node %d accepts commit %d", i+1, k)
}

// refuses mirrors commit.lua. No node has a record later than k, because the later claim would have
// taken the claim lock. It can have a later run result, which needs no lock.
func (m *model) refuses(s *State, n *node, k token) bool {
	switch c := s.claims[k]; c.intent {
	case toRunFirst, toReportMissed:
		return n.result != 0
	case toRetry:
		return n.ended || n.result != n.retry
	case toReportLost:
		return n.ended
	default:
		return n.result > k || (n.expired && c.request == 0 && m.Rules.NotAfterDeadline)
	}
}
