package late

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

type fault uint8

const (
	fine fault = iota
	runsTwice
	runsThoughTold
	toldTwice
	missedThoughRun
	lostThoughEnded
	lostDuringRun
	twoAtOnce
	afterEnd
	outOfOrder
	usedUp
)

// Broken says what went wrong.
func (m *model) Broken(s State) string {
	return [...]string{
		fine:            "",
		runsTwice:       "the tick runs twice",
		runsThoughTold:  "the tick runs although it was told",
		toldTwice:       "the tick is told twice",
		missedThoughRun: "told as missed although it ran",
		lostThoughEnded: "told as lost although its run ended well",
		lostDuringRun:   "told as lost while it runs",
		twoAtOnce:       "a run begins while another has the run lock",
		afterEnd:        "a run begins although an end is on record",
		outOfOrder:      "a later run has no larger number or token",
		usedUp:          "a run is used up while a runner is at work",
	}[s.fault]
}

// isClosed is the goal: the end of the run is on record, or it was told that there is none.
func (m *model) isClosed(s State) bool {
	if m.Runs > 0 && s.ran { // what follows needs more claims than a check has
		return true
	}
	return s.done || s.told || s.count(func(n *node) bool { return n.ended }) > 0
}

// wedged reports whether it is wrong that the tick cannot be closed any more: a replica is left that
// could do so, enough nodes remember the tick, and nobody can have closed it. Silence is right where
// somebody may have told the tick, or put it on record for that and died.
func (m *model) wedged(st search.Stuck[State]) bool {
	s := st.State
	blank := s.count(func(n *node) bool { return n.blank })
	if !m.canClaim(s) || nodes-blank < quorum {
		return false
	}
	for by := of(0); by <= of(m.attempts-1); by++ {
		if m.mayAskAgain(&s, by) {
			continue
		}
		marks := s.count(func(n *node) bool { return n.mark == by && !n.blank })
		lost := s.count(func(n *node) bool { return n.lost == by && !n.blank })
		closing := s.attempts[by-1].aim != toRun || m.isOld(int(by)-1)
		if closing && marks > 0 && marks+blank >= quorum || lost > 0 && lost+blank >= quorum {
			return false
		}
	}
	return true
}

// canClaim reports whether a live replica has an attempt left, and none is under way.
func (m *model) canClaim(s State) bool {
	left := false
	for k := range m.attempts {
		if s.dead.Has(m.replica(k)) || m.isOld(k) || m.isPatient(k) {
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

// mayAskAgain reports whether the replica behind a mark knows that it did not act on it, and has an
// attempt left.
func (m *model) mayAskAgain(s *State, by mark) bool {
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
