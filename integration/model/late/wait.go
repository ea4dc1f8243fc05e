package late

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// neighborSteps adds the steps of the ticks before and after a tick that waits.
func (m *model) neighborSteps(s State, steps *search.Steps[State]) {
	if s.previousRuns {
		t := s
		t.previousRuns = false
		steps.Add(t, "the previous run ends")
	}
	switch {
	case s.isLate && !s.nextDue:
		s.nextDue = true
		steps.Add(s, "the next tick is due")
	case s.nextDue && !s.nextRan && !s.previousRuns && s.lock == 0 && s.claims == 0:
		s.nextRan = true
		s.token++
		steps.Add(s, "the next tick is claimed, and runs")
	}
}

// decideWaiting chooses what attempt k does with a tick that has not run. Closing it as skipped is
// like reporting it as missed.
func (m *model) decideWaiting(s *State, k int, set bitset.Set) string {
	a := &s.attempts[k]
	switch replaced := a.late && s.nextDue && m.Rules.OnlyNewest; {
	case replaced && m.Rules.CommitSkip:
		a.intent = toReportMissed
		m.sendCommits(s, k, set)
		return "the next tick is due, sends commits to skip it"
	case replaced:
		a.intent = toReportMissed
		m.report(s, k)
		return "the next tick is due, SKIPS it"
	case m.Rules.LockFirst:
		a.phase = locking
		return "it has not run"
	}
	m.sendCommits(s, k, set)
	return "it has not run, sends commits"
}

// lockBeforeCommit adds the step in which attempt k takes the run lock, or lets the tick wait.
func (m *model) lockBeforeCommit(s State, k int, steps *search.Steps[State]) {
	if s.previousRuns || s.lock != 0 {
		m.leave(&s, k)
		steps.Add(s, "%s finds the run lock held, and leaves no record", m.names[k])
		return
	}
	var granted bitset.Set
	for i, n := range s.nodes {
		if n.owner == idOf(k) {
			granted.Add(i)
		}
	}
	s.lock = idOf(k)
	m.sendCommits(&s, k, granted)
	steps.Add(s, "%s takes the run lock, and sends commits", m.names[k])
}
