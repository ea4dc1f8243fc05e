package replicas

import (
	"math/bits"

	"github.com/quorumlock/quorumlock/integration/model/search"
)

// A view is what a primary in a Redis Cluster knows. It learns of a new replica at once, which is
// an assumption. It learns of a removal at any later time, or never. It does not learn that it was
// replaced, except by stepping down.
type view struct {
	replicas   uint8 // bit i: CLUSTER NODES lists server i as its replica
	slotless   uint8 // bit i: CLUSTER NODES lists server i as a primary without slots
	countedFor dataset
}

// A dataset says for which dataset a server's stored number of servers was counted.
type dataset uint8

const (
	itself      dataset = iota
	predecessor         // the one that master_replid2 names
	unknown             // another; a restart can clear master_replid2
)

// listReplicas lets primary p learn which servers follow it.
func (m *model) listReplicas(s *State, p int) {
	v := &s.servers[p].view
	for i := range m.Servers {
		if m.Cluster && i != p && int(s.servers[i].follows) == p+1 {
			v.replicas |= 1 << i
			v.slotless &^= 1 << i
		}
	}
}

// listReplaced sets the view of server p, which was just promoted.
func (m *model) listReplaced(s *State, p int) {
	if !m.Cluster {
		return
	}
	v := view{countedFor: predecessor}
	for i := range m.Servers {
		if i != p && s.isPrimary(i) {
			v.slotless |= 1 << i
		}
	}
	s.servers[p].view = v
}

// clusterSteps adds the steps that server i can take only in a cluster.
func (m *model) clusterSteps(s State, i int, steps *search.Steps[State]) {
	if s.isPrimary(i) {
		m.unlist(s, i, steps)
		m.lower(s, i, steps)
		return
	}
	if s.removals > 0 && s.servers[i].size > 0 {
		s.removals--
		s.leave(i)
		s.servers[i] = server{left: s.servers[i].left, leftAt: s.servers[i].leftAt}
		steps.Fault(s, "server %d is REMOVED", i+1)
	}
}

// unlist adds the steps in which primary p stops listing a server.
func (m *model) unlist(s State, p int, steps *search.Steps[State]) {
	v := s.servers[p].view
	for i := range m.Servers {
		t, bit := s, uint8(1)<<i
		t.servers[p].view.replicas &^= bit
		t.servers[p].view.slotless &^= bit
		switch removed := s.servers[i].follows == 0 && s.servers[i].size == 0; {
		case v.replicas&bit != 0 && removed:
			steps.Add(t, "server %d learns that server %d was removed", p+1, i+1)
		case v.replicas&bit != 0 && m.ForgetsReplica, v.slotless&bit != 0 && m.ForgetsPrimary:
			steps.Fault(t, "server %d FORGETS server %d", p+1, i+1)
		}
	}
}

// lower adds the admission in which primary p lowers its stored number of servers.
func (m *model) lower(s State, p int, steps *search.Steps[State]) {
	v := &s.servers[p]
	_, connected := s.countReplicas(p)
	switch {
	case 1+connected >= int(v.size):
	case m.Rules.AllListedConnected && bits.OnesCount8(v.view.replicas) > connected:
	case m.Rules.NotAfterPromotion && v.view.countedFor == predecessor:
	case m.Rules.NoSlotlessPrimary && v.view.countedFor != itself && v.view.slotless != 0:
	default:
		v.size = uint8(1 + connected)
		steps.Add(s, "server %d lowers its stored server count to %d", p+1, v.size)
	}
}
