package tick

import (
	"fmt"
	"strings"

	"github.com/quorumlock/quorumlock/integration/model/search"
)

// Violation reports a tick that ran twice.
func (m *model) Violation(s State) string {
	for tick, n := range s.runs {
		if n > 1 {
			return fmt.Sprintf("T%d runs twice", tick)
		}
	}
	return ""
}

// hasRun is the goal: the first tick has run.
func (m *model) hasRun(s State) bool { return s.runs[1] > 0 }

// shouldProgress reports whether the first tick should still be able to run. That requires a
// replica that could claim it, enough readable nodes, and proof that it has not run. If a dead
// replica may have had a majority, not running is correct, because at-most-once takes priority.
func (m *model) shouldProgress(st search.Stuck[State]) bool {
	s := st.State
	if !m.canClaim(s) {
		return false
	}
	var records [maxAttempts + 1]int
	unread := 0 // nodes that cannot be read
	for i := range s.nodes {
		n := &s.nodes[i]
		if n.isDown || n.quarantined || n.lostUpTo >= 1 {
			unread++
			continue
		}
		if by := n.records[1]; by != 0 && !m.knowsNotRun(s, by) {
			records[by]++
		}
	}
	if nodes-unread < quorum {
		return false
	}
	for _, n := range records {
		if n+unread >= quorum {
			return false
		}
	}
	return true
}

// canClaim reports whether a live replica has an attempt left, and no attempt is in progress.
func (m *model) canClaim(s State) bool {
	left := false
	for k := range m.attempts {
		if s.dead.Has(m.replica(k)) {
			continue
		}
		switch s.attempts[k].phase {
		case idle:
			left = true
		case claiming, committing:
			return false
		}
	}
	return left
}

// knowsNotRun reports whether attempt by did not run the tick, and its replica is alive and has an
// attempt left.
func (m *model) knowsNotRun(s State, by attemptID) bool {
	j := int(by) - 1
	last := strings.LastIndexByte(m.Attempts, m.Attempts[j])
	return s.attempts[j].phase == over && !s.dead.Has(m.replica(j)) &&
		s.attempts[last].phase == idle
}
