package exclusion

import (
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if s.now < m.LastTime {
		t := s
		t.now++
		steps.Add(t, "time %d", t.now)
	}
	for k := range m.attempts {
		m.clientSteps(s, k, steps)
		for i := range s.nodes {
			m.nodeSteps(s, k, i, steps)
		}
	}
	for i := range s.nodes {
		m.nodeFaults(s, i, steps)
	}
}

// clientSteps adds the steps that the client of attempt k can take on its own.
func (m *model) clientSteps(s State, k int, steps *search.Steps[State]) {
	switch s.attempts[k].phase {
	case idle:
		if m.mayStart(s, k) {
			m.start(s, k, steps)
		}
	case asking:
		m.win(s, k, steps)
	case holding:
		m.extendSteps(s, k, steps)
		if m.Unlocks {
			steps.Add(s.ended(k), "%s unlocks, sends releases", m.names[k])
		}
	}
}

// mayStart reports whether all earlier attempts of the same client have ended.
func (m *model) mayStart(s State, k int) bool {
	for j := range k {
		if m.Attempts[j] == m.Attempts[k] && s.attempts[j].phase != over {
			return false
		}
	}
	return true
}

func (m *model) start(s State, k int, steps *search.Steps[State]) {
	s.attempts[k] = attempt{phase: asking, startedAt: s.now}
	for i := range s.nodes {
		s.nodes[i].acquire.Add(k)
	}
	steps.Add(s, "%s starts a round", m.names[k])
}

func (m *model) win(s State, k int, steps *search.Steps[State]) {
	votes := 0
	for i := range s.nodes {
		if s.nodes[i].voteFor.Has(k) {
			votes++
		}
	}
	if votes >= quorum {
		t := s
		from := s.attempts[k].startedAt
		t.attempts[k] = attempt{phase: holding, validUntil: from + m.TTL}
		steps.Add(t, "%s WINS, valid until %d", m.names[k], from+m.TTL)
	}
}

// extendSteps adds the start or the end of an extend. At the end, the client sends repairs to the
// nodes that did not reply or no longer held the key.
func (m *model) extendSteps(s State, k int, steps *search.Steps[State]) {
	a := &s.attempts[k]
	if !a.extending {
		if k == 0 && a.extends < m.Extends {
			a.extending, a.extendSince = true, s.now
			a.extends++
			for i := range s.nodes {
				s.nodes[i].extend.Add(k)
			}
			steps.Add(s, "%s starts to extend", m.names[k])
		}
		return
	}
	extended := 0
	for i := range s.nodes {
		if s.nodes[i].extendedFor.Has(k) {
			extended++
		}
	}
	if extended < quorum {
		return
	}
	a.validUntil = max(a.validUntil, a.extendSince+m.TTL)
	a.extending, a.extendSince = false, 0
	for i := range s.nodes {
		if !s.nodes[i].extendedFor.Has(k) {
			s.nodes[i].repair.Add(k)
		}
	}
	steps.Add(s, "%s EXTENDED, valid until %d, sends repairs", m.names[k], a.validUntil)
}

// nodeSteps adds the arrival of each message that is in flight from attempt k to node i.
func (m *model) nodeSteps(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.acquire.Has(k) {
		m.handleAcquire(s, k, i, steps)
	}
	if n.extend.Has(k) {
		m.handleExtend(s, k, i, steps)
	}
	if n.repair.Has(k) {
		m.handleRepair(s, k, i, steps)
	}
	if n.release.Has(k) {
		m.handleRelease(s, k, i, steps)
	}
}

// handleAcquire adds the arrival of an acquire. A refused contender may ask again. That needs no
// step of its own, because it is equivalent to an acquire that stays in flight for longer.
func (m *model) handleAcquire(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.acquire.Remove(k)
	granted := n.owner == m.token(k) // a retry after a lost reply
	if n.owner == 0 && n.quarantineEnd == 0 {
		granted = true
	}
	if granted {
		n.owner, n.until = m.token(k), s.now+m.TTL
	}
	// A lost reply is equivalent to a reply that the client no longer waits for.
	if m.LostReplies && granted && s.attempts[k].phase == asking {
		m.addArrival(s, k, i, steps, "node %d grants %s, the reply is lost")
	}
	if granted {
		n.voteFor.Add(k)
		m.addArrival(s, k, i, steps, "node %d grants %s")
	} else {
		m.addArrival(s, k, i, steps, "node %d refuses %s")
	}
}

// addArrival adds s, the state after attempt k's acquire has reached node i. It adds the state
// twice: unchanged, and with a duplicate of the acquire still in flight.
func (m *model) addArrival(s State, k, i int, steps *search.Steps[State], format string) {
	steps.Add(s, format, i+1, m.names[k])
	if s.duplicates > 0 {
		s.duplicates--
		s.nodes[i].acquire.Add(k)
		steps.Fault(s, format+"; a duplicate is in flight", i+1, m.names[k])
	}
}

// handleExtend adds the arrival of an extend. It needs no guard, because a node that has the
// caller's key has not lost it. That holds only because a quarantined node never accepts a key; see
// GuardRepairs.
func (m *model) handleExtend(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.extend.Remove(k)
	own := n.owner == m.token(k)
	if own {
		n.until = s.now + m.TTL
	}
	if s.attempts[k].extending && own {
		n.extendedFor.Add(k)
	}
	steps.Add(s, "node %d extends %s: %t", i+1, m.names[k], own)
}

func (m *model) handleRepair(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.repair.Remove(k)
	repaired := n.owner == 0 && (n.quarantineEnd == 0 || !m.Rules.GuardRepairs)
	quarantined := n.quarantineEnd != 0
	if repaired {
		n.owner, n.until = m.token(k), s.now+m.TTL
	}
	steps.Add(s, "node %d repairs %s: %t (quarantined: %t)", i+1, m.names[k], repaired, quarantined)
}

func (m *model) handleRelease(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.release.Remove(k)
	released := n.owner == m.token(k)
	if released {
		n.owner, n.until = 0, 0
	}
	steps.Add(s, "node %d releases %s: %t", i+1, m.names[k], released)
}

// nodeFaults adds the faults of node i. Messages to the node survive its restart, because a client
// library may send them again.
func (m *model) nodeFaults(s State, i int, steps *search.Steps[State]) {
	if s.restarts > 0 {
		t := s
		t.restarts--
		n := &t.nodes[i]
		n.owner, n.until, n.quarantineEnd = 0, 0, s.now+m.MaxTTL
		steps.Fault(t, "node %d RESTARTS empty", i+1)
		if n.saved {
			n.owner, n.until = n.savedOwner, n.savedUntil
			steps.Fault(t, "node %d RESTARTS from its snapshot", i+1)
		}
	}
	if s.snapshots > 0 && s.nodes[i].owner != 0 {
		s.snapshots--
		n := &s.nodes[i]
		n.saved, n.savedOwner, n.savedUntil = true, n.owner, n.until
		steps.Fault(s, "node %d saves a snapshot", i+1)
	}
}
