package tick

import (
	"strings"

	"github.com/quorumlock/quorumlock/integration/model/search"
)

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if s.now < m.Ticks {
		t := s
		t.now++
		steps.Add(t, "tick T%d is due", t.now)
	}
	m.crashReplicas(s, steps)
	for k := range m.attempts {
		if s.claims.Has(k) {
			t := s
			t.claims.Remove(k)
			steps.Add(t, "%s's claim ends", m.names[k])
		}
		if !s.dead.Has(m.replica(k)) {
			m.replicaSteps(s, k, steps)
		}
		for i := range s.nodes {
			m.nodeSteps(s, k, i, steps)
		}
	}
	for i := range s.nodes {
		m.nodeFaults(s, i, steps)
	}
}

// replicaSteps adds the steps that attempt k can take on its own.
func (m *model) replicaSteps(s State, k int, steps *search.Steps[State]) {
	switch s.attempts[k].phase {
	case idle:
		if m.mayStart(s, k) {
			m.start(s, k, steps)
		}
	case claiming:
		m.decide(s, k, steps)
	case committing:
		m.finishCommit(s, k, steps)
	}
}

// mayStart reports whether attempt k may start. A replica starts an attempt only after the claim of
// its previous attempt has ended. Interchangeable replicas start in order, unless one is dead.
func (m *model) mayStart(s State, k int) bool {
	if m.follows(k) {
		return s.attempts[k-1].phase >= ran && !s.claims.Has(k-1)
	}
	if k == 0 || s.dead.Has(m.replica(k)-1) {
		return true
	}
	if m.InTurn {
		return s.attempts[k-1].phase >= ran
	}
	first := strings.IndexByte(m.Attempts, m.Attempts[k]-1)
	return !m.symmetric || s.attempts[first].phase != idle
}

func (m *model) start(s State, k int, steps *search.Steps[State]) {
	s.claims.Add(k)
	for i := range s.nodes {
		s.nodes[i].answers[k] = answer{kind: asked}
	}
	for tick := uint8(1); tick <= s.now; tick++ {
		if m.follows(k) && s.attempts[k-1].phase == ran && s.attempts[k-1].tick == tick {
			continue // this replica has already run that tick
		}
		s.attempts[k] = attempt{phase: claiming, tick: tick}
		steps.Add(s, "%s claims T%d", m.names[k], tick)
	}
}

// decide adds what a replica does once it owns the claim lock, or cannot get it.
func (m *model) decide(s State, k int, steps *search.Steps[State]) {
	owns := s.count(func(n *node) bool { return n.answers[k].kind >= granted })
	asked := s.count(func(n *node) bool { return n.answers[k].kind == asked })
	valid := s.claims.Has(k)
	if owns >= quorum && valid {
		t := s
		t.token++
		a := &t.attempts[k]
		a.token = t.token
		if m.mayCommit(s, k) {
			a.phase = committing
			for i := range t.nodes {
				t.nodes[i].commits.Add(k)
			}
			steps.Add(t, "%s owns the claim of T%d, token %d, and sends commits",
				m.names[k], a.tick, a.token)
		} else {
			a.phase = over
			t.claims.Remove(k)
			steps.Add(t, "%s owns the claim of T%d, which is taken or undecided",
				m.names[k], a.tick)
		}
	}
	if (owns < quorum && asked == 0) || !valid {
		s.attempts[k].phase = over
		s.claims.Remove(k)
		steps.Add(s, "%s did not get the claim of T%d", m.names[k], s.attempts[k].tick)
	}
}

// mayCommit reports whether attempt k's replies prove that its tick has not run. That is the case
// if no other attempt has records on a majority, even assuming that it has them on every unread
// node.
func (m *model) mayCommit(s State, k int) bool {
	var records [maxAttempts + 2]int
	notRead := 0
	for i := range s.nodes {
		if a := s.nodes[i].answers[k]; a.kind == granted && a.record != hidden {
			records[a.record]++
		} else {
			notRead++
		}
	}
	records[0] = 0 // nodes without a record
	largest, sum := 0, 0
	for _, n := range records {
		largest = max(largest, n)
		sum += n
	}
	switch {
	case !m.Rules.Ballot: // ignores the unread nodes
		seen := s.count(func(n *node) bool { return n.answers[k].record != 0 })
		return seen < quorum
	case !m.Rules.PerOwner:
		return sum+notRead < quorum
	}
	return largest+notRead < quorum
}

// finishCommit adds the outcome of a commit.
func (m *model) finishCommit(s State, k int, steps *search.Steps[State]) {
	committed := s.count(func(n *node) bool { return n.committed.Has(k) })
	rejected := s.count(func(n *node) bool { return n.rejected.Has(k) })
	inFlight := s.count(func(n *node) bool { return n.commits.Has(k) })
	valid := s.claims.Has(k)
	tick := s.attempts[k].tick
	if committed >= quorum && (valid || !m.Rules.RunWhileValid) {
		t := s
		t.attempts[k].phase = ran
		t.runs[tick]++
		steps.Add(t, "%s RUNS T%d", m.names[k], tick)
	}
	if !valid || rejected >= quorum || (inFlight == 0 && committed < quorum) {
		s.attempts[k].phase = over
		s.claims.Remove(k)
		steps.Add(s, "%s could not commit T%d", m.names[k], tick)
	}
}
