package tick

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/bitset"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
)

// crashReplicas adds the crash of each replica. Messages that it has sent still arrive.
func (m *model) crashReplicas(s State, steps *search.Steps[State]) {
	if s.crashes == 0 {
		return
	}
	s.crashes--
	for r := range m.replicas {
		if !s.dead.Has(r) {
			t := s
			t.dead.Add(r)
			steps.Fault(t, "replica %c CRASHES", 'A'+rune(r))
		}
	}
}

// nodeFaults adds the faults of node i, and the end of its quarantine.
func (m *model) nodeFaults(s State, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if s.restarts > 0 {
		t := s
		t.restarts--
		t.nodes[i].loseData(s.claims, s.now)
		steps.Fault(t, "node %d RESTARTS empty", i+1)
	}
	// The model does not count MaxTTL. The quarantine ends at any time after the claims that were
	// valid at its start have ended. Claims are never renewed.
	if n.quarantined && n.lostGrants&s.claims == 0 {
		t := s
		t.nodes[i].quarantined, t.nodes[i].lostGrants = false, 0
		steps.Add(t, "node %d votes again", i+1)
	}
	if s.down > 0 && !n.isDown {
		t := s
		t.down--
		t.nodes[i].isDown = true
		steps.Fault(t, "node %d is DOWN", i+1)
	}
}

// loseData empties n's dataset. Replies that replicas have received, and messages in flight,
// remain.
func (n *node) loseData(claims bitset.Set, now uint8) {
	if n.owner != 0 {
		claims.Add(int(n.owner) - 1)
	}
	n.owner, n.records = 0, [maxTicks + 1]attemptID{}
	n.quarantined, n.lostGrants = true, claims
	n.lostUpTo = now
}
