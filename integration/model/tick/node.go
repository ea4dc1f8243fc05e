package tick

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// nodeSteps adds the steps on node i that concern attempt k.
func (m *model) nodeSteps(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.answers[k].kind == asked {
		m.handleClaim(s, k, i, steps)
	}
	if n.commits.Has(k) {
		m.handleCommit(s, k, i, steps)
	}
	if n.owner == idOf(k) && !s.claims.Has(k) && !n.isDown {
		t := s
		t.nodes[i].owner = 0
		steps.Add(t, "node %d: %s's claim key expires", i+1, m.names[k])
	}
}

// handleClaim adds the arrival of a claim. The reply contains the tick's record, if the node has
// one.
func (m *model) handleClaim(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.isDown {
		n.answers[k] = answer{kind: noReply}
		steps.Add(s, "%s gets no reply from node %d, which is down", m.names[k], i+1)
		return
	}
	tick := s.attempts[k].tick
	a := answer{kind: refused, record: m.recordFor(s, k, i)}
	if n.owner == 0 && !n.quarantined {
		n.owner = idOf(k)
		a.kind = granted
		if tick <= n.lostUpTo {
			a = answer{kind: grantedUnread}
		}
	}
	if a.kind == refused && m.Rules.Ballot {
		a.record = 0 // never read
	}
	n.answers[k] = a
	steps.Add(s, "node %d answers %s's claim of T%d: %s", i+1, m.names[k], tick, answerText{m, a})
	if s.losses > 0 {
		s.losses--
		n.answers[k] = answer{kind: noReply}
		steps.Fault(s, "node %d answers %s's claim of T%d: %s, but the reply is lost",
			i+1, m.names[k], tick, answerText{m, a})
	}
}

// recordFor returns the record that node i has for attempt k's tick.
func (m *model) recordFor(s State, k, i int) attemptID {
	n := &s.nodes[i]
	tick := s.attempts[k].tick
	if !m.Rules.KeepRecords {
		for newer := tick + 1; newer <= m.Ticks; newer++ {
			if n.records[newer] != 0 {
				return hidden
			}
		}
	}
	by := n.records[tick]
	if by != 0 && m.Rules.OwnAttempts {
		j := int(by) - 1
		if m.replica(j) == m.replica(k) && s.attempts[j].phase == over {
			return 0
		}
	}
	return by
}

func (m *model) handleCommit(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	a := s.attempts[k]
	if n.isDown {
		if a.phase == committing {
			n.commits.Remove(k)
			n.rejected.Add(k)
			steps.Add(s, "%s's commit of T%d to node %d, which is down, times out",
				m.names[k], a.tick, i+1)
		}
		return
	}
	n.commits.Remove(k)
	if !m.accepts(s, k, i) {
		n.rejected.Add(k)
		steps.Add(s, "node %d refuses %s's commit of T%d", i+1, m.names[k], a.tick)
		return
	}
	n.records[a.tick] = idOf(k)
	if s.losses > 0 {
		t := s
		t.losses--
		steps.Fault(t, "node %d accepts %s's commit of T%d, but the reply is lost",
			i+1, m.names[k], a.tick)
	}
	n.committed.Add(k)
	steps.Add(s, "node %d accepts %s's commit of T%d", i+1, m.names[k], a.tick)
}

// accepts reports whether node i accepts attempt k's commit.
func (m *model) accepts(s State, k, i int) bool {
	n := &s.nodes[i]
	a := s.attempts[k]
	if n.owner != idOf(k) && m.Rules.CommitOwnsKey {
		return false
	}
	if !m.Rules.KeepRecords {
		for newer := a.tick + 1; newer <= m.Ticks; newer++ {
			if n.records[newer] != 0 {
				return false
			}
		}
	}
	by := n.records[a.tick]
	if by == 0 || by == idOf(k) {
		return true
	}
	return m.Rules.Ballot && a.token > s.attempts[by-1].token
}

// answerText formats an answer lazily, only when a trace needs it.
type answerText struct {
	m *model
	answer
}

func (a answerText) String() string {
	text := "refused"
	switch a.kind {
	case granted:
		text = "granted"
	case grantedUnread:
		text = "granted, not read"
	}
	switch {
	case a.record == hidden:
		text += ", there is a newer record"
	case a.record != 0:
		text += ", record of " + a.m.names[a.record-1]
	}
	return text
}

// crashReplicas adds the crash of each replica. Messages that it has sent still arrive.
func (m *model) crashReplicas(s State, steps *search.Steps[State]) {
	if s.crashes == 0 {
		return
	}
	s.crashes--
	for r := range m.replicas {
		if !s.dead.Has(r) {
			t := s
			t.dead.Add(r)
			steps.Fault(t, "replica %c CRASHES", 'A'+rune(r))
		}
	}
}

// nodeFaults adds the faults of node i, and the end of its quarantine.
func (m *model) nodeFaults(s State, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if s.restarts > 0 {
		t := s
		t.restarts--
		t.nodes[i].loseData(s.claims, s.now)
		steps.Fault(t, "node %d RESTARTS empty", i+1)
	}
	// The model does not count MaxTTL. The quarantine ends at any time after the claims that were
	// valid at its start have ended. Claims are never renewed.
	if n.quarantined && n.lostGrants&s.claims == 0 {
		t := s
		t.nodes[i].quarantined, t.nodes[i].lostGrants = false, 0
		steps.Add(t, "node %d votes again", i+1)
	}
	if s.down > 0 && !n.isDown {
		t := s
		t.down--
		t.nodes[i].isDown = true
		steps.Fault(t, "node %d is DOWN", i+1)
	}
}

// loseData empties n's dataset. Replies that replicas have received, and messages in flight,
// remain.
func (n *node) loseData(claims bitset.Set, now uint8) {
	if n.owner != 0 {
		claims.Add(int(n.owner) - 1)
	}
	n.owner, n.records = 0, [maxTicks + 1]attemptID{}
	n.quarantined, n.lostGrants = true, claims
	n.lostUpTo = now
}
