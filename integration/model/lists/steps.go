package lists

import (
	"github.com/quorumlock/quorumlock/integration/model/search"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

type steps = search.Steps[State]

// Next adds the steps of the operator, the clients and the nodes.
func (m *model) Next(s State, st *steps) {
	m.prepare(s, st)
	m.beginDeploy(s, st)
	m.endDeploy(s, st)
	m.writeOnce(s, st)
	m.faults(s, st)
}

func (s State) isRolling() bool { return s.running != 1<<s.deploy }

// A listName formats a deploy's list only when a trace needs it.
type listName struct {
	change Change
	deploy int
}

func (n listName) String() string { return describe(n.change[n.deploy].List) }

func (m *model) name(s State, deploy int) listName { return listName{m.changes[s.change], deploy} }

// prepare does the operator's actions before the next deploy.
func (m *model) prepare(s State, st *steps) {
	c := m.changes[s.change]
	if s.ready || int(s.deploy)+1 == len(c) || (s.isRolling() && m.Rules.OneDeployAtATime) {
		return
	}
	d, used := c[s.deploy+1], m.used[s.change][s.deploy]
	empty, admit, reset := setOf(d.Empty), setOf(d.Admit), setOf(d.Reset)
	if s.write == Pause && s.written && m.Rules.WaitForPauses {
		s.copies |= used
	}
	if !m.Rules.JoinsQuarantined {
		admit |= empty
	}
	if !m.Rules.JoinsNew {
		empty = 0
	}
	if !m.Rules.Resets {
		reset = 0
	}
	if !m.Rules.JoinsEmpty {
		empty, reset = 0, reset|empty
	}
	s.restart(empty)
	s.older &^= reset
	if !s.due || s.write == Lock { // an admitted node votes as if it had lost no lock
		s.older |= admit
	}
	s.ready = true
	st.Add(s, "the operator empties [%v], resets [%v] and admits [%v]", empty, reset, admit)
}

func (s *State) restart(nodes set) {
	s.older, s.schedule, s.copies = s.older&^nodes, s.schedule&^nodes, s.copies&^nodes
}

// beginDeploy starts the first client of the next deploy, or of a rollback.
func (m *model) beginDeploy(s State, st *steps) {
	if !s.isRolling() && s.deploy > 0 && (s.begun == s.deploy || !m.Rules.RollBackOneDeploy) {
		next := s
		next.running, next.ready = s.running|1<<(s.deploy-1), false
		st.Add(next, "a rollback to %v begins", m.name(s, int(s.deploy)-1))
	}
	if !s.ready {
		return
	}
	last := s.deploy + 1
	if !m.Rules.EveryDeploy {
		last = min(last+1, uint8(len(m.changes[s.change])-1))
	}
	for d := s.deploy + 1; d <= last; d++ {
		next := s
		next.running, next.deploy, next.begun, next.ready = s.running|1<<d, d, max(s.begun, d), false
		st.Add(next, "the deploy of %v begins", m.name(s, int(d)))
	}
}

// endDeploy stops all clients but those of one list.
func (m *model) endDeploy(s State, st *steps) {
	if !s.isRolling() {
		return
	}
	for i := range s.eachList {
		next := s
		// After a rollback, the operator may deploy again without repeating the actions.
		next.running, next.deploy, next.ready = 1<<i, uint8(i), i < int(s.deploy)
		st.Add(next, "all clients have %v", m.name(s, i))
	}
}

// writeOnce writes to each bare majority of each running list. Further copies would only help.
func (m *model) writeOnce(s State, st *steps) {
	if s.written {
		return
	}
	if !s.due && s.write >= Tick && s.write <= Restored {
		s.due = true
		st.Add(s, "a tick is due")
		return
	}
	s.due, s.written = true, true
	for i := range s.eachList {
		used := m.used[s.change][i]
		majority := vote.Majority(len(m.changes[s.change][i].Addrs))
		for s.copies = used; s.copies != 0; s.copies = (s.copies - 1) & used {
			if s.copies.len() == majority {
				st.Add(s, "a client with %v writes to %v", m.name(s, i), s.copies)
			}
		}
	}
}

// faults lets a stray client use all nodes, and restarts nodes.
func (m *model) faults(s State, st *steps) {
	var nodes set
	for _, used := range m.used[s.change] {
		nodes |= used
	}
	if !s.due {
		next := s
		next.older |= nodes
		st.Fault(next, "a stray client gives all nodes a dataset")
	}
	for ; m.Restarts && s.due && s.write != Pause && nodes != 0; nodes &= nodes - 1 {
		next := s
		next.restart(nodes & -nodes)
		st.Fault(next, "%v RESTARTS empty", nodes&-nodes)
	}
}
