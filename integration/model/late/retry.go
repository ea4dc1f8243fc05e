package late

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// countRuns returns how many runs attempt k counts on a set of nodes, including the first run. saw
// is true if any of the nodes records a retry.
func (m *model) countRuns(s *State, k int, set bitset.Set) (runs uint8, saw bool) {
	runs = 1
	for i, n := range s.nodes {
		if !set.Has(i) || n.retry == 0 {
			continue
		}
		saw = true
		runs = max(runs, s.attempts[n.retry-1].earlier)
		if m.effectiveOwner(s, k, n.retry) != 0 && m.Rules.CountAttempts {
			runs = max(runs, s.attempts[n.retry-1].earlier+1)
		}
	}
	return runs, saw
}

// intactNodes returns the nodes of a set that may receive the commit for a run.
func (m *model) intactNodes(s *State, set bitset.Set) bitset.Set {
	for i, n := range s.nodes {
		if n.wiped && m.Rules.OnlyIntactNodes {
			set.Remove(i)
		}
	}
	return set
}

// hasResult reports whether a node refuses a commit because it has a run result, or refuses a first
// run's record because it records a retry.
func (m *model) hasResult(n *node, a attempt) bool {
	isFirstRun := a.earlier == 0 && a.intent != toReportLost
	return (m.Runs > 0 && n.ended && m.Rules.NotAfterEnd) || (isFirstRun && n.retry != 0 &&
		m.Rules.CommitSeesEnd)
}

// checkRetryStart returns the violation that occurs if attempt k starts the tick now, if any.
func (m *model) checkRetryStart(s *State, k int) violation {
	switch a := s.attempts[k]; {
	case s.lock != 0 && s.lock != idOf(k):
		return twoAtOnce
	case s.done:
		return afterEnd
	case s.reported:
		return runsThoughReported
	case s.last != 0 &&
		(s.attempts[s.last-1].earlier >= a.earlier || s.attempts[s.last-1].token >= a.token):
		return outOfOrder
	}
	return noViolation
}

// confirmResult adds the arrival of a result write. The node stores the result unless it records a
// later run. Once a majority has confirmed, the result counts as stored, and the replica releases
// the run lock.
func (m *model) confirmResult(s State, k, i int, steps *search.Steps[State]) {
	n, a := &s.nodes[i], &s.attempts[k]
	if n.retry != 0 && s.attempts[n.retry-1].token > a.token {
		steps.Add(s, "node %d records a later run than %s's", i+1, m.names[k])
		return
	}
	n.ended = true
	if a.phase == writingResult && (!n.wiped || s.lock == idOf(k) || !m.Rules.ConfirmedInTime) {
		if a.confirmed++; a.confirmed == quorum {
			s.done = true
			m.leave(&s, k)
		}
	}
	steps.Add(s, "node %d stores the result of %s's run", i+1, m.names[k])
}
