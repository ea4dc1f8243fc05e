package late

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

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
	if (wasLost && m.Rules.CommitSeesEnd) || m.hasResult(n, a) ||
		(*field != 0 && s.attempts[*field-1].token > a.token) {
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

// faultSteps adds all faults, and the recovery from them.
func (m *model) faultSteps(s State, steps *search.Steps[State]) {
	if k := int(s.lock) - 1; k >= 0 {
		m.expireRunLock(s, k, steps)
	}
	if s.crashes > 0 {
		for r := range m.replica(m.attempts-1) + 1 {
			if !s.dead.Has(r) {
				t := s
				t.crashes--
				t.dead.Add(r)
				steps.Fault(t, "replica %c CRASHES", 'A'+rune(r))
			}
		}
	}
	if m.Expires && !m.Rules.LongRecords && s.claims == 0 {
		t := s
		for i := range t.nodes {
			t.nodes[i].record, t.nodes[i].lost, t.nodes[i].ended = 0, 0, false
			t.nodes[i].retry = 0
		}
		steps.Fault(t, "the record of the job EXPIRES on all nodes")
	}
	for i := range s.nodes {
		m.nodeFaults(s, i, steps)
	}
}

// expireRunLock adds the expiry of attempt k's run lock, because its replica is dead or frozen.
func (m *model) expireRunLock(s State, k int, steps *search.Steps[State]) {
	s.lock = 0
	if s.dead.Has(m.replica(k)) {
		steps.Add(s, "the run lock of %s, which is dead, expires", m.names[k])
	} else if s.freezes > 0 {
		s.freezes--
		steps.Fault(s, "%s is FROZEN, and its run lock expires", m.names[k])
	}
}

func (m *model) nodeFaults(s State, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.behind && s.isLate {
		t := s
		t.nodes[i].behind = false
		steps.Add(t, "the tick is finally due on node %d", i+1)
	}
	if s.restarts > 0 {
		t := s
		t.restarts--
		t.nodes[i].loseData(s.claims, m.Rules.DistrustNewDataset)
		steps.Fault(t, "node %d RESTARTS empty", i+1)
	}
	if n.quarantined && n.lostGrants&s.claims == 0 {
		t := s
		t.nodes[i].quarantined, t.nodes[i].lostGrants = false, 0
		steps.Add(t, "node %d votes again", i+1)
	}
}

// loseData empties n's dataset. If n's clock is behind, the new dataset appears to be older than
// the tick, so the loss goes unnoticed.
func (n *node) loseData(claims bitset.Set, detectable bool) {
	n.owner, n.record, n.lost, n.retry, n.ended = 0, 0, 0, 0, false
	n.quarantined, n.lostGrants = true, claims
	n.wiped = n.wiped || (detectable && !n.behind)
}
