package late

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/bitset"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
)

// Next adds everything that can happen in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if !s.isLate {
		t := s
		t.isLate = true
		steps.Add(t, "the time of the tick is over")
	}
	for k := range m.attempts {
		if s.claims.Has(k) {
			t := s
			t.claims.Remove(k)
			steps.Add(t, "%s's claim ends", m.names[k])
		}
		if !s.dead.Has(m.replica(k)) {
			m.acts(s, k, steps)
		}
		for i := range s.nodes {
			m.nodeActs(s, k, i, steps)
		}
	}
	m.fails(s, steps)
}

// acts adds what attempt k can do by itself.
func (m *model) acts(s State, k int, steps *search.Steps[State]) {
	switch s.attempts[k].phase {
	case idle:
		m.begins(s, k, steps)
	case looked:
		m.claims(s, k, steps)
	case commits:
		m.settles(s, k, steps)
	case committed:
		m.locks(s, k, steps)
	case locked:
		m.starts(s, k, steps)
	case running:
		m.ends(s, k, steps)
	}
}

// begins: the attempts of a replica follow one another, and a replica of an older version makes none
// when the time of the tick is over.
func (m *model) begins(s State, k int, steps *search.Steps[State]) {
	follows := k > 0 && m.replica(k-1) == m.replica(k)
	switch {
	case follows && s.attempts[k-1].phase != over, s.isLate && m.isOld(k) && !m.isPatient(k):
	case s.isLate && !m.isPatient(k) && !m.Rules.ClaimThenLook:
		if s.lock == 0 {
			s.attempts[k].phase = looked
			steps.Add(s, "%s sees that nobody has the run lock", m.names[k])
		}
	default:
		m.claims(s, k, steps)
	}
}

// claims adds each way in which attempt k wins the claim lock: on which nodes.
func (m *model) claims(s State, k int, steps *search.Steps[State]) {
	late := s.isLate && !m.isPatient(k)
	for set := range bitset.Set(1 << nodes) {
		if !m.grant(&s, set, late) {
			continue
		}
		t := s
		t.token++
		t.claims.Add(k)
		t.attempts[k].late, t.attempts[k].token = late, t.token
		for i := range t.nodes {
			if set.Has(i) {
				t.nodes[i].owner = of(k)
			}
		}
		said := m.decides(&t, k, set)
		steps.Add(t, "%s claims the tick%s on nodes %v: %s", m.names[k], when(late), shown(set), said)
	}
}

// grant reports whether a claim can get the nodes in a set, and they are enough.
func (m *model) grant(s *State, set bitset.Set, late bool) bool {
	grant := 0
	for i := range s.nodes {
		n := &s.nodes[i]
		can := n.owner == 0 && !n.waits && (!n.behind || late && !m.Rules.NotBeforeInstant)
		switch {
		case set.Has(i) && !can, m.Whole && can && !set.Has(i):
			return false
		case set.Has(i):
			grant++
		}
	}
	return grant >= quorum
}

// decides reads the nodes in a set and chooses what attempt k does with the tick.
func (m *model) decides(s *State, k int, set bitset.Set) string {
	r := m.read(s, k, set)
	a := &s.attempts[k]
	switch {
	case a.late && s.lock != 0 && m.Rules.Look && m.Rules.ClaimThenLook:
		m.leaves(s, k)
		return "somebody has the run lock"
	case a.late && r.ended:
		m.leaves(s, k)
		return "its run has ended"
	case a.late && r.wasLost:
		m.leaves(s, k)
		return "somebody may have told it as lost"
	case !r.free && (!a.late || !r.mayBeLost):
		m.leaves(s, k)
		return "taken or undecided"
	}
	again := a.late && (!r.free || r.sawAgain)
	if again && !r.sawLost && r.runs < m.Runs {
		a.earlier = r.runs
		m.commits(s, k, m.remembering(s, set))
		return "its runner has gone, sends commits for another run"
	}
	if m.Runs > 0 && !a.late {
		set = m.remembering(s, set)
	}
	m.commits(s, k, set)
	switch {
	case again, a.late && r.sawLost && m.Rules.StaysLost:
		a.aim = toTellLost
		return "it was lost, sends commits of that"
	case a.late && !m.CatchUp:
		a.aim = toTellMissed
		return "nobody has run it, sends commits of that"
	}
	return "nobody has run it, sends commits"
}

// A reading is what a claimer knows from its nodes.
type reading struct {
	ended     bool
	sawLost   bool  // somebody wanted to close it as lost
	wasLost   bool  // and may have done so
	free      bool  // nobody can have run it
	mayBeLost bool  // somebody may have run it, and would have noted its end
	sawAgain  bool  // somebody wanted to run it again
	runs      uint8 // how many there may have been, if any
}

func (m *model) read(s *State, k int, set bitset.Set) (r reading) {
	var marks, lost [maxAttempts + 1]int
	unread := 0
	for i := range s.nodes {
		n := &s.nodes[i]
		if !set.Has(i) {
			unread++
			continue
		}
		r.ended, r.sawLost = r.ended || n.ended, r.sawLost || n.lost != 0
		if n.blank {
			unread++
			continue
		}
		marks[m.counted(s, k, n.mark)]++
		lost[m.counted(s, k, n.lost)]++
	}
	r.runs, r.sawAgain = m.runsOn(s, k, set)
	r.free, r.mayBeLost = unread < quorum, unread < quorum
	for by := 1; by <= m.attempts; by++ {
		if lost[by] > 0 && (lost[by]+unread >= quorum || !m.Rules.PerOwner) {
			r.wasLost = true
		}
		if marks[by] > 0 && marks[by]+unread >= quorum {
			r.free = false
			old := m.isOld(by-1) && m.Rules.OnlyNoted
			r.mayBeLost = r.mayBeLost && !old && s.attempts[by-1].aim == toRun
		}
	}
	return r
}

// counted returns whose mark attempt k takes one for: nobody's, if its own replica left it and did
// not act on it.
func (m *model) counted(s *State, k int, by mark) mark {
	if by == 0 || m.Rules.OwnAttempts && m.knowsIdle(s, m.replica(k), by) {
		return 0
	}
	return by
}

// knowsIdle reports whether a replica knows that the attempt behind a mark neither started the tick
// nor told it.
func (m *model) knowsIdle(s *State, replica int, by mark) bool {
	a := s.attempts[by-1]
	return m.replica(int(by)-1) == replica && a.phase == over && !a.acted
}

// leaves ends attempt k, and frees what it holds.
func (m *model) leaves(s *State, k int) {
	s.attempts[k].phase = over
	s.claims.Remove(k)
	if s.lock == of(k) {
		s.lock = 0
	}
}

func when(late bool) string {
	if late {
		return " late"
	}
	return ""
}

// shown is a set of nodes as text, made only when a trace wants it.
type shown bitset.Set

func (set shown) String() (text string) {
	for i := range nodes {
		if bitset.Set(set).Has(i) {
			text += string(rune('1' + i))
		}
	}
	return text
}
