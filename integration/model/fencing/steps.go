package fencing

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if s.now < m.LastTime {
		t := s
		t.now++
		steps.Add(t, "true time %d", t.now)
	}
	for k := range m.Attempts {
		m.clientSteps(s, k, steps)
		for i := range s.nodes {
			m.nodeSteps(s, k, i, steps)
		}
	}
	for i := range s.nodes {
		m.restart(s, i, steps)
		m.endQuarantine(s, i, steps)
		m.forget(s, i, steps)
		m.admit(s, i, steps)
	}
}

// clientSteps adds the steps that the client of attempt k can take on its own.
func (m *model) clientSteps(s State, k int, steps *search.Steps[State]) {
	a := s.attempts[k]
	switch a.phase {
	case idle:
		m.start(s, k, steps)
	case asking:
		m.decide(s, k, steps)
	case raising:
		if s.count(func(n *node) bool { return n.raised.Has(k) }) >= quorum {
			m.win(s, k, a.number, steps)
		}
	}
	if s.valid.Has(k) {
		t := s
		t.valid.Remove(k)
		steps.Add(t, "%c's validity ends, or it gives up or unlocks", name(k))
	}
}

// start adds the start of attempt k. Clients are interchangeable, so they start in order. A
// client's clock may show any time within the bounds.
func (m *model) start(s State, k int, steps *search.Steps[State]) {
	if k > 0 && s.attempts[k-1].phase == idle {
		return
	}
	s.valid.Add(k)
	for i := range s.nodes {
		s.nodes[i].acquire.Add(k)
	}
	for p := s.now - m.Behind; p <= s.now+m.Ahead; p++ {
		s.attempts[k] = attempt{phase: asking, proposal: p, startedAt: s.now}
		steps.Add(s, "%c asks and proposes %d", name(k), p)
	}
}

// decide adds the next step of an attempt that has a majority of votes. If a majority returned the
// largest number, that number is the token. Otherwise the client first raises the fencing counter
// to that number, on the nodes that still have its key.
func (m *model) decide(s State, k int, steps *search.Steps[State]) {
	if s.count(func(n *node) bool { return n.votes.Has(k) }) < quorum {
		return
	}
	a := &s.attempts[k]
	agreed := s.count(func(n *node) bool { return n.agrees.Has(k) }) >= quorum
	if agreed {
		m.win(s, k, a.number, steps)
		return
	}
	a.phase = raising
	for i := range s.nodes {
		s.nodes[i].raise.Add(k)
	}
	steps.Add(s, "%c has votes with different numbers, raises to %d", name(k), a.number)
}

func (m *model) win(s State, k int, token uint8, steps *search.Steps[State]) {
	before := s.highest
	for j := range m.Attempts {
		if s.attempts[j].phase == holding && s.valid.Has(j) {
			s.violation = twoHolders
		}
	}
	if token <= before {
		s.violation = tokenDoesNotGrow
	}
	s.highest = max(before, token)
	s.attempts[k].phase, s.attempts[k].number = holding, token
	steps.Add(s, "%c HOLDS with token %d (highest before: %d)", name(k), token, before)
}

// count returns how many nodes satisfy is.
func (s *State) count(is func(*node) bool) int {
	c := 0
	for i := range s.nodes {
		if is(&s.nodes[i]) {
			c++
		}
	}
	return c
}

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
	replyLost := s // the node's reply does not arrive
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
	replyLost.duplicates--
	replyLost.nodes[i].acquire.Add(k)
	steps.Fault(replyLost, "node %d answers %c: owner %d, counter %d; lost, a duplicate is in flight",
		i+1, name(k), n.owner, n.counter)
}

// grant gives the lock on n to attempt k.
func (m *model) grant(n *node, k int, proposal, now uint8) {
	if m.Rules.Clamp {
		proposal = min(proposal, now+m.MaxTTL/2)
	}
	n.owner = owner(k)
	n.counter = max(n.counter+1, proposal, n.floor)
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

// restart makes node i lose its key and its fencing counter. Messages in flight to the node, and
// replies that were already counted, survive.
func (m *model) restart(s State, i int, steps *search.Steps[State]) {
	if s.restarts == 0 {
		return
	}
	s.restarts--
	n := s.nodes[i]
	lostGrants := n.lostGrants | n.votes
	if n.owner != 0 {
		lostGrants |= bitset.Of(int(n.owner - 1))
	}
	s.nodes[i] = node{
		quarantined: true, since: s.now, lostGrants: lostGrants,
		acquire: n.acquire, raise: n.raise,
		votes: n.votes, agrees: n.agrees, raised: n.raised,
	}
	steps.Fault(s, "node %d RESTARTS empty (its counter was %d)", i+1, n.counter)
}

// endQuarantine lets node i vote again. MaxTTL after the restart, every lock that the node may have
// lost has ended, unless a majority of other nodes has renewed it.
func (m *model) endQuarantine(s State, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	from := n.since + m.MaxTTL
	if !n.quarantined || s.now < from {
		return
	}
	for k := range m.Attempts {
		renewed := s.attempts[k].phase == holding && s.keys(k) >= quorum
		if n.lostGrants.Has(k) && s.valid.Has(k) && !renewed {
			return
		}
	}
	n.quarantined, n.since, n.lostGrants = false, 0, 0
	n.floor = from
	steps.Add(s, "node %d votes again", i+1)
}

// forget lets node i delete the counter of the free lock. The client that asks for it chooses the
// new floor, so the step is possible at any time, and with any floor up to the node's time.
func (m *model) forget(s State, i int, steps *search.Steps[State]) {
	n := s.nodes[i]
	if s.forgets == 0 || n.owner != 0 || n.counter == 0 {
		return
	}
	if m.Rules.ForgetOnlyPast && n.counter >= s.now {
		return
	}
	s.forgets--
	s.nodes[i].counter = 0
	if !m.Rules.ForgetRaises {
		steps.Add(s, "node %d DELETES its counter %d", i+1, n.counter)
		return
	}
	least := max(n.floor, n.counter+1)
	for floor := least; floor <= max(least, s.now); floor++ {
		s.nodes[i].floor = floor
		steps.Add(s, "node %d DELETES its counter %d, floor %d", i+1, n.counter, floor)
	}
}

// admit sets the floor of node i to its time, if that lowers the floor.
func (m *model) admit(s State, i int, steps *search.Steps[State]) {
	if s.admits == 0 || s.nodes[i].floor <= s.now {
		return
	}
	s.admits--
	s.nodes[i].floor = s.now
	steps.Fault(s, "node %d is admitted, floor %d", i+1, s.now)
}
