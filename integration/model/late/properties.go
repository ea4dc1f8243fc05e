package late

import "github.com/quorumlock/quorumlock/integration/model/search"

type violation uint8

const (
	noViolation violation = iota
	runsTwice
	runsThoughReported
	reportedTwice
	missedThoughRun
	lostThoughEnded
	lostDuringRun
	twoAtOnce
	afterEnd
	outOfOrder
	usedUp
	lostThoughWaiting
	afterNextTick
)

// Violation describes what went wrong in s.
func (m *model) Violation(s State) string {
	return [...]string{
		noViolation:        "",
		runsTwice:          "the tick runs twice",
		runsThoughReported: "the tick runs although it was reported",
		reportedTwice:      "the tick is reported twice",
		missedThoughRun:    "reported as missed although it ran",
		lostThoughEnded:    "reported as lost although its run finished",
		lostDuringRun:      "reported as lost while it runs",
		twoAtOnce:          "a run starts while another holds the run lock",
		afterEnd:           "a run starts although a result is stored",
		outOfOrder:         "a later run has no larger number or token",
		usedUp:             "an attempt is used up while a run is active",
		lostThoughWaiting:  "reported as lost because it had to wait",
		afterNextTick:      "the tick starts after the next tick has run",
	}[s.violation]
}

// isClosed is the goal: the run result is stored, or the tick was reported as missed or lost.
func (m *model) isClosed(s State) bool {
	if m.Runs > 0 && s.ran { // going further would need more claims than a check has
		return true
	}
	return s.done || s.reported || s.count(func(n *node) bool { return n.ended }) > 0
}

// shouldProgress reports whether the tick should still be able to close. That requires a replica
// that could close it, enough nodes that kept their records, and proof that it is not closed yet.
// Doing nothing is correct if a replica may have reported the tick, or committed it for a report
// and then died.
func (m *model) shouldProgress(st search.Stuck[State]) bool {
	s := st.State
	wiped := s.count(func(n *node) bool { return n.wiped })
	if !m.canClaim(s) || nodes-wiped < quorum {
		return false
	}
	for by := idOf(0); by <= idOf(m.attempts-1); by++ {
		if m.mayClaimAgain(&s, by) {
			continue
		}
		records := s.count(func(n *node) bool { return n.record == by && !n.wiped })
		lost := s.count(func(n *node) bool { return n.lost == by && !n.wiped })
		closing := s.attempts[by-1].intent != toRun || m.isOld(int(by)-1)
		if (closing && records > 0 && records+wiped >= quorum) || (lost > 0 && lost+wiped >= quorum) {
			return false
		}
	}
	return true
}

// canClaim reports whether a live replica has an attempt left, and no attempt is in progress.
func (m *model) canClaim(s State) bool {
	left := false
	for k := range m.attempts {
		if s.dead.Has(m.replica(k)) || m.isOld(k) || m.hasLongGrace(k) {
			continue
		}
		switch s.attempts[k].phase {
		case idle:
			left = true
		case over:
		default:
			return false
		}
	}
	return left
}

// mayClaimAgain reports whether the replica of attempt by knows that it did not act on the
// attempt's record, and has an attempt left.
func (m *model) mayClaimAgain(s *State, by attemptID) bool {
	r := m.replica(int(by) - 1)
	if s.dead.Has(r) || !m.knowsIdle(s, r, by) {
		return false
	}
	for k := range m.attempts {
		if m.replica(k) == r && s.attempts[k].phase == idle {
			return true
		}
	}
	return false
}
