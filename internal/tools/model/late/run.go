package late

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// locks adds that a claimer which has committed takes the run lock, or passes the tick over because a
// run is under way.
func (m *model) locks(s State, k int, steps *search.Steps[State]) {
	switch {
	case s.lock == 0:
		s.lock, s.attempts[k].phase = of(k), locked
		steps.Add(s, "%s takes the run lock", m.names[k])
	case s.claims.Has(k):
		m.leaves(&s, k)
		steps.Add(s, "%s finds the run lock held, and passes the tick over", m.names[k])
	default:
		m.leaves(&s, k)
		steps.Add(s, "%s finds the run lock held, and its claim is over", m.names[k])
	}
}

// starts adds the start of the run, or why there is none.
func (m *model) starts(s State, k int, steps *search.Steps[State]) {
	a := &s.attempts[k]
	overtaken := !s.claims.Has(k) && a.token != s.token
	switch {
	case s.lock != of(k) && m.Rules.StartWithLock:
		m.leaves(&s, k)
		steps.Add(s, "%s sees that its run lock has ended", m.names[k])
		return
	case overtaken && m.Rules.StartInOrder:
		m.leaves(&s, k)
		steps.Add(s, "%s sees that there was a later claim", m.names[k])
		return
	case m.Runs > 0:
		s.fault, s.last = m.startsAgain(&s, k), of(k)
	case s.ran:
		s.fault = runsTwice
	case s.told:
		s.fault = runsThoughTold
	}
	s.ran, a.acted, a.phase = true, true, running
	s.claims.Remove(k)
	steps.Add(s, "%s STARTS the tick", m.names[k])
}

// ends adds the end of the run. The runner tells all nodes, and then frees the run lock.
func (m *model) ends(s State, k int, steps *search.Steps[State]) {
	if s.lock != of(k) {
		t := s
		m.leaves(&t, k)
		steps.Add(t, "%s sees that its run lock has ended, and ends its run", m.names[k])
		if m.Runs == 0 || m.isOld(k) { // else its work may be done all the same
			return
		}
	}
	if m.isOld(k) {
		s.done = true
		m.leaves(&s, k)
		steps.Add(s, "%s's run ENDS, which it does not note", m.names[k])
		return
	}
	s.attempts[k].phase = reporting
	for i := range s.nodes {
		s.nodes[i].notes.Add(k)
	}
	if !m.Rules.NoteThenFree {
		s.done = true
		m.leaves(&s, k)
	}
	steps.Add(s, "%s's run ENDS, it sends notes of that", m.names[k])
}
