package exclusion

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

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
		m.winOrGiveUp(s, k, steps)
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

func (m *model) winOrGiveUp(s State, k int, steps *search.Steps[State]) {
	votes := 0
	for i := range s.nodes {
		if s.nodes[i].voteFor.Has(k) {
			votes++
		}
	}
	if votes >= m.quorum {
		t := s
		from := s.attempts[k].startedAt
		if !m.Rules.FromFirstByte {
			from = s.now
		}
		t.attempts[k] = attempt{phase: holding, validUntil: from + m.TTL}
		steps.Add(t, "%s WINS, valid until %d", m.names[k], from+m.TTL)
	}
	if m.GivesUp {
		steps.Add(s.ended(k), "%s gives up, sends releases", m.names[k])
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
	if extended < m.quorum {
		return
	}
	a.validUntil = max(a.validUntil, a.extendSince+m.ExtendTTL)
	a.extending, a.extendSince = false, 0
	for i := range s.nodes {
		if !s.nodes[i].extendedFor.Has(k) {
			s.nodes[i].repair.Add(k)
		}
	}
	steps.Add(s, "%s EXTENDED, valid until %d, sends repairs", m.names[k], a.validUntil)
}
