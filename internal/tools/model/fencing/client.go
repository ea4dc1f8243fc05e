package fencing

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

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
	if agreed || !m.Rules.RaiseFirst {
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
