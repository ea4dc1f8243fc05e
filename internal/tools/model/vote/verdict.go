package vote

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// Violation reports two winners.
func (m *model) Violation(s State) string {
	if m.winners(s) > 1 {
		return "two winners"
	}
	return ""
}

// hasWinner is the goal.
func (m *model) hasWinner(s State) bool { return m.winners(s) > 0 }

func (m *model) winners(s State) int {
	n := 0
	for k := range m.attempts {
		if s.attempts[k].phase == won {
			n++
		}
	}
	return n
}

// anyAlive reports whether a contender is alive. Having no winner is acceptable only if all
// contenders died. A dead contender's retry never starts and does not count.
func (m *model) anyAlive(st search.Stuck[State]) bool {
	for k := range m.Contenders {
		if st.State.attempts[k].phase != crashed {
			return true
		}
	}
	return false
}
