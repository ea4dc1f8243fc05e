package leader

import "github.com/quorumlock/quorumlock/integration/model/search"

type steps = search.Steps[State]

func (m *model) Next(s State, st *steps) {
	m.changeTerm(s, st)
	for i := range nodes {
		m.changeNode(s, i, st)
	}
	for id := termID(1); id <= s.last; id++ {
		m.advance(s, id, st)
		for i := range nodes {
			m.deliver(s, id, i, st)
		}
	}
}

// changeTerm ends the current term, or begins the next one on any majority of free nodes.
func (m *model) changeTerm(s State, st *steps) {
	if s.valid {
		s.valid = false
		st.Fault(s, "the validity of term %d ENDS", s.last)
		return
	}
	free := s.where(func(n node) bool { return n.holder == 0 })
	for voters := range allNodes + 1 {
		if s.last == terms || !isMajority(voters) || voters&^free != 0 {
			continue
		}
		next := s
		next.last++
		next.valid = true
		for i := range nodes {
			if voters.Has(i) {
				next.nodes[i].holder = next.last
			}
		}
		st.Add(next, "term %d BEGINS on the nodes %03b", next.last, voters)
	}
}

// changeNode lets a node's key expire or be repaired, or restarts the node.
func (m *model) changeNode(s State, i int, st *steps) {
	next := s
	switch holder := s.nodes[i].holder; {
	case holder != 0 && !s.isValid(holder):
		next.nodes[i].holder = 0
		st.Add(next, "the key on node %d expires", i+1)
	case holder == 0 && s.valid:
		next.nodes[i].holder = s.last
		st.Add(next, "node %d repairs term %d", i+1, s.last)
	}
	if s.restarts < m.Restarts {
		s.restarts++
		s.nodes[i] = node{lostData: true}
		st.Fault(s, "node %d RESTARTS empty", i+1)
	}
}

// advance moves a leader to its next phase.
func (m *model) advance(s State, id termID, st *steps) {
	t, valid := s.terms[id], s.isValid(id)
	switch t.phase {
	case reading:
		if valid {
			m.read(s, id, st)
		}
	case dryRunning:
		if isMajority(t.accepted) && (valid || !m.Rules.StillValid) {
			s.terms[id] = term{phase: storing}
			st.Add(s, "term %d sends its mark", id)
		}
	case storing:
		if valid && (isMajority(t.accepted) || !m.Rules.AwaitStore) {
			s.terms[id] = term{phase: started}
			st.Add(s, "term %d STARTS the tick", id)
		}
	}
}

// read lets a leader send its first request. A leader that sees a mark refuses the tick, but the
// node with that mark may be silent. So any majority that shows a free tick is enough.
func (m *model) read(s State, id termID, st *steps) {
	showsFreeTick := func(n node) bool {
		isDoubted := n.lostData && m.Rules.DoubtLostData
		return n.holder == id && n.mark == 0 && !isDoubted
	}
	if !m.Unread && !isMajority(s.where(showsFreeTick)) {
		return
	}
	if m.Rules.DryRun {
		s.terms[id].phase = dryRunning
		st.Add(s, "term %d sends a dry run", id)
	}
	if m.Mixed || !m.Rules.DryRun {
		s.terms[id].phase = storing
		st.Add(s, "term %d sends its mark without a dry run", id)
	}
}

// deliver lets a node accept a leader's request. A refusal changes nothing, so it is no step. The
// leader need not go on, which covers a lost reply.
func (m *model) deliver(s State, id termID, i int, st *steps) {
	t, n := &s.terms[id], &s.nodes[i]
	isSilent := m.Outage && i < quorum && s.isValid(1)
	conflicts := m.Rules.Compare && n.mark != 0 && n.mark != id
	if t.phase == reading || n.holder != id || isSilent || conflicts {
		return
	}
	if t.phase != started {
		t.accepted.Add(i)
	}
	if t.phase == dryRunning {
		st.Add(s, "node %d accepts the dry run of term %d", i+1, id)
		return
	}
	n.mark = id
	st.Add(s, "node %d stores the mark of term %d", i+1, id)
}
