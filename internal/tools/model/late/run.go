package late

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// takeRunLock adds the step after a commit: the replica takes the run lock, or skips the tick
// because another run is active.
func (m *model) takeRunLock(s State, k int, steps *search.Steps[State]) {
	switch {
	case s.lock == 0:
		s.lock, s.attempts[k].phase = idOf(k), locked
		steps.Add(s, "%s takes the run lock", m.names[k])
	case s.claims.Has(k):
		m.leave(&s, k)
		steps.Add(s, "%s finds the run lock held, and skips the tick", m.names[k])
	default:
		m.leave(&s, k)
		steps.Add(s, "%s finds the run lock held, and its claim is over", m.names[k])
	}
}

// startRun adds the start of the run, or the reason why it does not start.
func (m *model) startRun(s State, k int, steps *search.Steps[State]) {
	a := &s.attempts[k]
	overtaken := !s.claims.Has(k) && a.token != s.token
	switch {
	case s.lock != idOf(k) && m.Rules.StartWithLock:
		m.leave(&s, k)
		steps.Add(s, "%s sees that its run lock has expired", m.names[k])
		return
	case overtaken && m.Rules.StartInOrder:
		m.leave(&s, k)
		steps.Add(s, "%s sees that there was a later claim", m.names[k])
		return
	case m.Runs > 0:
		s.violation, s.last = m.checkRetryStart(&s, k), idOf(k)
	case s.ran:
		s.violation = runsTwice
	case s.reported:
		s.violation = runsThoughReported
	}
	s.ran, a.acted, a.phase = true, true, running
	s.claims.Remove(k)
	steps.Add(s, "%s STARTS the tick", m.names[k])
}

// endRun adds the end of the run. The replica sends the result to all nodes and then releases the
// run lock.
func (m *model) endRun(s State, k int, steps *search.Steps[State]) {
	if s.lock != idOf(k) {
		t := s
		m.leave(&t, k)
		steps.Add(t, "%s sees that its run lock has expired, and stops its run", m.names[k])
		if m.Runs == 0 || m.isOld(k) { // with retries, the run may still finish its work
			return
		}
	}
	if m.isOld(k) {
		s.done = true
		m.leave(&s, k)
		steps.Add(s, "%s's run ENDS without a result write", m.names[k])
		return
	}
	s.attempts[k].phase = writingResult
	for i := range s.nodes {
		s.nodes[i].results.Add(k)
	}
	if !m.Rules.ResultBeforeRelease {
		s.done = true
		m.leave(&s, k)
	}
	steps.Add(s, "%s's run ENDS, it sends result writes", m.names[k])
}
