package exclusion

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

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
	if n.owner == 0 && (n.quarantineEnd == 0 || !m.Rules.Guard) {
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
		until := s.now + m.ExtendTTL
		if m.Rules.ExtendNeverShortens {
			until = max(until, n.until)
		}
		n.until = until
	}
	if s.attempts[k].extending && (own || !m.Rules.ExtendOwnKey) {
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
	released := n.owner == m.token(k) || !m.Rules.ReleaseOwnKey
	if released {
		n.owner, n.until = 0, 0
	}
	steps.Add(s, "node %d releases %s: %t", i+1, m.names[k], released)
}
