package fencing

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// nodeSteps adds the steps on node i that concern attempt k.
func (m *model) nodeSteps(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.acquire.Has(k) {
		m.handleAcquire(s, k, i, steps)
	}
	if n.raise.Has(k) {
		m.handleRaise(s, k, i, steps)
	}
	if n.owner == owner(k) && !s.valid.Has(k) {
		t := s
		t.nodes[i].owner = 0
		steps.Add(t, "node %d: %c's key expires", i+1, name(k))
	}
	if m.Repairs && s.attempts[k].phase == holding {
		m.repairSteps(s, k, i, steps)
	}
}

// handleAcquire adds the arrival of an acquire. If the key is already the attempt's own, the
// counter does not change, so a duplicate gets the same number.
func (m *model) handleAcquire(s State, k, i int, steps *search.Steps[State]) {
	n, a := &s.nodes[i], &s.attempts[k]
	n.acquire.Remove(k)
	if n.owner == 0 && !n.quarantined {
		m.grant(n, k, a.proposal, s.now)
	}
	silent := s // the node's reply does not arrive
	if n.owner == owner(k) && a.phase == asking {
		s.countVote(k, i)
	}
	steps.Add(s, "node %d answers %c: owner %d, counter %d", i+1, name(k), n.owner, n.counter)
	if s.duplicates == 0 {
		return
	}
	s.duplicates--
	n.acquire.Add(k)
	steps.Fault(s, "node %d answers %c: owner %d, counter %d; a duplicate is in flight",
		i+1, name(k), n.owner, n.counter)
	silent.duplicates--
	silent.nodes[i].acquire.Add(k)
	steps.Fault(silent, "node %d answers %c: owner %d, counter %d; lost, a duplicate is in flight",
		i+1, name(k), n.owner, n.counter)
}

// grant gives the lock on n to attempt k.
func (m *model) grant(n *node, k int, proposal, now uint8) {
	if m.Rules.Clamp {
		proposal = min(proposal, now+m.MaxTTL/2)
	}
	counter := n.counter
	if m.Rules.GrantIncrements {
		counter++
	}
	n.owner = owner(k)
	n.counter = max(counter, proposal, n.floor)
}

// countVote gives attempt k the vote of node i, with the value of the node's counter.
func (s *State) countVote(k, i int) {
	n, a := &s.nodes[i], &s.attempts[k]
	n.votes.Add(k)
	if n.counter > a.number {
		a.number = n.counter
		for j := range s.nodes {
			s.nodes[j].agrees.Remove(k)
		}
	}
	if n.counter == a.number {
		n.agrees.Add(k)
	}
}

func (m *model) handleRaise(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.raise.Remove(k)
	raised := n.owner == owner(k) || !m.Rules.RaiseOwnKey
	if raised {
		n.counter = max(n.counter, s.attempts[k].number)
		n.raised.Add(k)
	}
	steps.Add(s, "node %d raises to %d for %c: %t", i+1, s.attempts[k].number, name(k), raised)
}

// repairSteps adds what can happen to a holder's key on node i during renewal. A repair writes the
// key to a free node, with the same checks as an acquire. The key can also expire on a node whose
// extends were lost, while the other two nodes keep it. A holder never drops below a majority here,
// because its validity would then end.
func (m *model) repairSteps(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if s.lapses > 0 && n.owner == owner(k) && s.keys(k) == nodes {
		t := s
		t.lapses--
		t.nodes[i].owner = 0
		steps.Fault(t, "node %d: %c's key expires, its extends were lost here", i+1, name(k))
	}
	if n.owner == 0 && !n.quarantined {
		var proposal uint8
		if m.RepairWithToken {
			proposal = s.attempts[k].number
		}
		m.grant(n, k, proposal, s.now)
		steps.Add(s, "node %d repairs %c, counter %d", i+1, name(k), n.counter)
	}
}
