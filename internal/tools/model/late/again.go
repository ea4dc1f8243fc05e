package late

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/bitset"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
)

// runsOn returns how many runs attempt k counts on the nodes in a set, the first one included, and
// whether any of them has a later one.
func (m *model) runsOn(s *State, k int, set bitset.Set) (runs uint8, saw bool) {
	runs = 1
	for i, n := range s.nodes {
		if !set.Has(i) || n.again == 0 {
			continue
		}
		saw = true
		runs = max(runs, s.attempts[n.again-1].earlier)
		if m.counted(s, k, n.again) != 0 && m.Rules.CountOn {
			runs = max(runs, s.attempts[n.again-1].earlier+1)
		}
	}
	return runs, saw
}

// remembering returns the nodes of a set that may get the commit for a run.
func (m *model) remembering(s *State, set bitset.Set) bitset.Set {
	for i, n := range s.nodes {
		if n.blank && m.Rules.OnlyRemembering {
			set.Remove(i)
		}
	}
	return set
}

// hasCourse reports whether a node refuses a commit because of an end, or a mark because of a later run.
func (m *model) hasCourse(n *node, a attempt) bool {
	isMark := a.earlier == 0 && a.aim != toTellLost
	return m.Runs > 0 && n.ended && m.Rules.NotAfterEnd || isMark && n.again != 0 && m.Rules.CommitSeesEnd
}

// startsAgain returns what is wrong if attempt k starts the tick now.
func (m *model) startsAgain(s *State, k int) fault {
	switch a := s.attempts[k]; {
	case s.lock != 0 && s.lock != of(k):
		return twoAtOnce
	case s.done:
		return afterEnd
	case s.told:
		return runsThoughTold
	case s.last != 0 && (s.attempts[s.last-1].earlier >= a.earlier || s.attempts[s.last-1].token >= a.token):
		return outOfOrder
	}
	return fine
}

// confirms: a node notes the end, unless it has a later run. When a majority has confirmed that, the
// end is on record, and the runner frees the run lock.
func (m *model) confirms(s State, k, i int, steps *search.Steps[State]) {
	n, a := &s.nodes[i], &s.attempts[k]
	if n.again != 0 && s.attempts[n.again-1].token > a.token {
		steps.Add(s, "node %d has a later run than that of %s", i+1, m.names[k])
		return
	}
	n.ended = true
	if a.phase == reporting && (!n.blank || s.lock == of(k) || !m.Rules.ConfirmedInTime) {
		if a.confirmed++; a.confirmed == quorum {
			s.done = true
			m.leaves(&s, k)
		}
	}
	steps.Add(s, "node %d notes the end of %s's run", i+1, m.names[k])
}
