package late

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/bitset"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
)

// sendCommits sends attempt k's commits to the nodes that granted its claim.
func (m *model) sendCommits(s *State, k int, set bitset.Set) {
	s.attempts[k].phase = committing
	for i := range s.nodes {
		if set.Has(i) {
			s.nodes[i].commits.Add(k)
		}
	}
}

// finishCommit adds the outcome of attempt k's commits.
func (m *model) finishCommit(s State, k int, steps *search.Steps[State]) {
	accepted := s.count(func(n *node) bool { return n.accepted.Has(k) })
	inFlight := s.count(func(n *node) bool { return n.commits.Has(k) })
	valid := s.claims.Has(k)
	if accepted >= quorum && valid {
		t := s
		if t.attempts[k].intent == toRun {
			t.attempts[k].phase = committed
			if t.attempts[k].earlier > 0 && t.lock != 0 && t.attempts[t.lock-1].phase == running {
				t.violation = usedUp
			}
			steps.Add(t, "%s has committed", m.names[k])
		} else {
			m.report(&t, k)
			steps.Add(t, "%s has committed, and REPORTS the tick", m.names[k])
		}
	}
	if !valid || accepted < quorum && inFlight == 0 {
		m.leave(&s, k)
		steps.Add(s, "%s could not commit", m.names[k])
	}
}

func (m *model) report(s *State, k int) {
	isLost := s.attempts[k].intent == toReportLost
	switch {
	case s.reported:
		s.violation = reportedTwice
	case !isLost && s.ran:
		s.violation = missedThoughRun
	case isLost && s.done && m.Runs == 0: // with retries, the run may finish after losing its lock
		s.violation = lostThoughEnded
	case isLost && s.lock != 0 && s.attempts[s.lock-1].phase == running:
		s.violation = lostDuringRun
	}
	s.reported, s.attempts[k].acted = true, true
	m.leave(s, k)
}
