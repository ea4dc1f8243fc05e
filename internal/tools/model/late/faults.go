package late

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/bitset"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
)

// fails adds all that can go wrong, and how it ends.
func (m *model) fails(s State, steps *search.Steps[State]) {
	if k := int(s.lock) - 1; k >= 0 {
		m.losesLock(s, k, steps)
	}
	if s.crashes > 0 {
		for r := range m.replica(m.attempts-1) + 1 {
			if !s.dead.Has(r) {
				t := s
				t.crashes--
				t.dead.Add(r)
				steps.Fault(t, "replica %c CRASHES", 'A'+rune(r))
			}
		}
	}
	if m.Expires && !m.Rules.LongRecords && s.claims == 0 {
		t := s
		for i := range t.nodes {
			t.nodes[i].mark, t.nodes[i].lost, t.nodes[i].ended = 0, 0, false
			t.nodes[i].again = 0
		}
		steps.Fault(t, "the record of the job EXPIRES on all nodes")
	}
	for i := range s.nodes {
		m.nodeFails(s, i, steps)
	}
}

// losesLock adds the end of attempt k's run lock: k is dead, or stands still for too long.
func (m *model) losesLock(s State, k int, steps *search.Steps[State]) {
	s.lock = 0
	if s.dead.Has(m.replica(k)) {
		steps.Add(s, "the run lock of %s, which is dead, ends", m.names[k])
	} else if s.freezes > 0 {
		s.freezes--
		steps.Fault(s, "%s is FROZEN, and its run lock ends", m.names[k])
	}
}

func (m *model) nodeFails(s State, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.behind && s.isLate {
		t := s
		t.nodes[i].behind = false
		steps.Add(t, "the clock of node %d shows the tick at last", i+1)
	}
	if s.restarts > 0 {
		t := s
		t.restarts--
		t.nodes[i].forgets(s.claims, m.Rules.Memory)
		steps.Fault(t, "node %d RESTARTS empty", i+1)
	}
	if n.waits && n.forgot&s.claims == 0 {
		t := s
		t.nodes[i].waits, t.nodes[i].forgot = false, 0
		steps.Add(t, "node %d votes again", i+1)
	}
}

// forgets empties the memory of n. It begins anew now; if its clock is behind, that is before the
// tick, and nothing of it seems to be forgotten.
func (n *node) forgets(claims bitset.Set, says bool) {
	n.owner, n.mark, n.lost, n.again, n.ended = 0, 0, 0, 0, false
	n.waits, n.forgot = true, claims
	n.blank = n.blank || says && !n.behind
}
