package late

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/bitset"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
)

// commits sends attempt k's commits to the nodes that granted its claim.
func (m *model) commits(s *State, k int, set bitset.Set) {
	s.attempts[k].phase = commits
	for i := range s.nodes {
		if set.Has(i) {
			s.nodes[i].commits.Add(k)
		}
	}
}

// settles adds what follows from the answers to attempt k's commits.
func (m *model) settles(s State, k int, steps *search.Steps[State]) {
	took := s.count(func(n *node) bool { return n.took.Has(k) })
	underWay := s.count(func(n *node) bool { return n.commits.Has(k) })
	valid := s.claims.Has(k)
	if took >= quorum && valid {
		t := s
		if t.attempts[k].aim == toRun {
			t.attempts[k].phase = committed
			if t.attempts[k].earlier > 0 && t.lock != 0 && t.attempts[t.lock-1].phase == running {
				t.fault = usedUp
			}
			steps.Add(t, "%s has committed", m.names[k])
		} else {
			m.tells(&t, k)
			steps.Add(t, "%s has committed, and TELLS", m.names[k])
		}
	}
	if !valid || took < quorum && underWay == 0 {
		m.leaves(&s, k)
		steps.Add(s, "%s could not commit", m.names[k])
	}
}

func (m *model) tells(s *State, k int) {
	isLost := s.attempts[k].aim == toTellLost
	switch {
	case s.told:
		s.fault = toldTwice
	case !isLost && s.ran:
		s.fault = missedThoughRun
	case isLost && s.done && m.Runs == 0: // else the end may have come after the run lock was lost
		s.fault = lostThoughEnded
	case isLost && s.lock != 0 && s.attempts[s.lock-1].phase == running:
		s.fault = lostDuringRun
	}
	s.told, s.attempts[k].acted = true, true
	m.leaves(s, k)
}
