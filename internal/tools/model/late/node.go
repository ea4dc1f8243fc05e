package late

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// nodeActs adds what can happen on node i on behalf of attempt k.
func (m *model) nodeActs(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.owner == of(k) && !s.claims.Has(k) { // a commit is still under way to it
		t := s
		t.nodes[i].owner = 0
		steps.Add(t, "node %d: %s's claim key ends", i+1, m.names[k])
	}
	if n.commits.Has(k) {
		m.answersCommit(s, k, i, steps)
	}
	if n.notes.Has(k) && !n.behind {
		m.takesNote(s, k, i, steps)
	}
}

func (m *model) answersCommit(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	a := s.attempts[k]
	n.commits.Remove(k)
	field := &n.mark
	if a.aim == toTellLost && m.Rules.OwnField {
		field = &n.lost
	}
	if a.earlier > 0 && m.Rules.OwnField {
		field = &n.again
	}
	wasLost := n.lost != 0 && a.aim != toTellLost
	if wasLost && m.Rules.CommitSeesEnd || m.hasCourse(n, a) ||
		*field != 0 && s.attempts[*field-1].token > a.token {
		steps.Add(s, "node %d refuses %s's commit", i+1, m.names[k])
		return
	}
	*field = of(k)
	if a.phase == commits {
		n.took.Add(k)
	}
	steps.Add(s, "node %d takes %s's commit", i+1, m.names[k])
}

// takesNote: a node notes the end and frees the run lock. That is free when a majority has done so.
func (m *model) takesNote(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.notes.Remove(k)
	if m.Runs > 0 {
		m.confirms(s, k, i, steps)
		return
	}
	n.ended = true
	left := s.count(func(n *node) bool { return n.notes.Has(k) })
	if s.attempts[k].phase == reporting && s.lock == of(k) && nodes-left >= quorum {
		s.done = true
		m.leaves(&s, k)
	}
	steps.Add(s, "node %d notes the end of %s's run", i+1, m.names[k])
}
