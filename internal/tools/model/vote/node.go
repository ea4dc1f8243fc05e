package vote

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// nodeSteps adds the arrival of each message that is in flight from attempt k to node i.
func (m *model) nodeSteps(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	a := s.attempts[k].phase
	if n.late.Has(k) && (a != asking || n.answers[k] == silent) {
		m.lateAcquire(s, k, i, steps)
	}
	if n.release.Has(k) {
		t := s
		t.nodes[i].release.Remove(k)
		if n.holder == holderOf(k) {
			t.nodes[i].holder = 0
		}
		steps.Add(t, "node %d releases %s", i+1, m.names[k])
	}
	if a == asking && n.answers[k] == asked {
		m.handleAcquire(s, k, i, steps)
	}
}

// handleAcquire adds node i's reply, or a timeout.
func (m *model) handleAcquire(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.dead || n.cutOff.Has(k) {
		n.answers[k] = silent
		steps.Add(s, "%s gets no reply from node %d", m.names[k], i+1)
		return
	}
	if s.losses > 0 {
		t := s
		t.losses--
		t.nodes[i].answers[k] = silent
		t.nodes[i].late.Add(k)
		steps.Fault(t, "%s's acquire to node %d is late", m.names[k], i+1)
	}
	if n.holder == 0 {
		n.holder = holderOf(k)
	}
	if s.losses > 0 {
		t := s
		t.losses--
		t.nodes[i].answers[k] = silent
		steps.Fault(t, "node %d answers %s: held by %s, but the reply is lost",
			i+1, m.names[k], m.names[n.holder-1])
	}
	n.answers[k] = heldBy + answer(n.holder)
	steps.Add(s, "node %d answers %s: held by %s", i+1, m.names[k], m.names[n.holder-1])
}

// lateAcquire adds the arrival of an acquire that timed out. If it takes the key and the attempt
// has yielded or given up, the contender releases the key again.
func (m *model) lateAcquire(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.late.Remove(k)
	if n.holder == 0 {
		n.holder = holderOf(k)
		switch s.attempts[k].phase {
		case yielded, gaveUp:
			n.release.Add(k)
		}
	}
	steps.Add(s, "%s's late acquire reaches node %d", m.names[k], i+1)
}
