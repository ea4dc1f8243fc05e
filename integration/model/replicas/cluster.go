package replicas

import "github.com/quorumlock/quorumlock/integration/model/search"

// A listing says how a server appears in the CLUSTER NODES of each primary, with one bit for each
// name. A primary learns of a new replica at once, which is an assumption. It learns of a removal
// at any later time, or never. It does not learn that it was replaced, except by stepping down.
type listing struct {
	asReplica  uint8 // of that primary
	asSlotless uint8 // as a primary without slots
}

// bit returns the bit of primary v in a listing.
func (v *server) bit() uint8 { return 1 << v.name }

func (l *listing) clear(bit uint8) {
	l.asReplica &^= bit
	l.asSlotless &^= bit
}

// listReplicas lets primary p learn which servers follow it.
func (m *model) listReplicas(s *State, p int) {
	primary := &s.servers[p]
	for i := range m.Servers {
		if v := &s.servers[i]; m.Cluster && v.isLinkedTo(primary) {
			v.listing.asReplica |= primary.bit()
			v.listing.asSlotless &^= primary.bit()
		}
	}
}

// listedReplicas returns how many servers primary p lists as its replicas.
func (s *State) listedReplicas(p int) (replicas uint8) {
	for _, v := range s.servers {
		if v.listing.asReplica&s.servers[p].bit() != 0 {
			replicas++
		}
	}
	return replicas
}

// listReplaced lets server p, which was just promoted, list the other primaries.
func (m *model) listReplaced(s *State, p int) {
	for i := range m.Servers {
		if v := &s.servers[i]; m.Cluster && v.role == replaced {
			v.listing.asSlotless |= s.servers[p].bit()
		}
	}
}

// hasUnlisted reports whether a server of the shard has not followed the current primary since its
// promotion. That primary can lower the number of servers without it.
func (m *model) hasUnlisted(s *State) bool {
	bit := s.servers[s.current()].bit()
	return m.Cluster && s.has(func(v *server) bool {
		return v.role == replaced || (v.role == replica && v.listing.asReplica&bit == 0)
	})
}

// clearLists clears what server p knew as a primary.
func (s *State) clearLists(p int) {
	for i := range s.servers {
		s.servers[i].listing.clear(s.servers[p].bit())
	}
}

// clusterSteps adds the steps that primary p can take only in a cluster.
func (m *model) clusterSteps(s State, p int, steps *search.Steps[State]) {
	if m.Cluster {
		m.unlist(s, p, steps)
		m.lower(s, p, steps)
	}
}

// unlist adds the steps in which primary p stops listing a server.
func (m *model) unlist(s State, p int, steps *search.Steps[State]) {
	bit := s.servers[p].bit()
	for i := range m.Servers {
		v := &s.servers[i]
		asReplica := v.listing.asReplica&bit != 0
		asSlotless := v.listing.asSlotless&bit != 0
		t := s
		t.servers[i].listing.clear(bit)
		switch {
		case (asReplica || asSlotless) && v.role == stopped:
			steps.Add(t, "server %d learns that server %d was removed", p+1, i+1)
		case asReplica && m.allows(ForgetsReplica), asSlotless && m.allows(ForgetsPrimary):
			steps.Fault(t, "server %d FORGETS server %d", p+1, i+1)
		}
	}
}

// lower adds the admission in which primary p lowers its stored number of servers.
func (m *model) lower(s State, p int, steps *search.Steps[State]) {
	v := &s.servers[p]
	bit := v.bit()
	isMissing := func(w *server) bool { return w.listing.asReplica&bit != 0 && !w.isCountedAt(v) }
	isSlotless := func(w *server) bool { return w.listing.asSlotless&bit != 0 }
	switch {
	case !s.missesServer(p) || !m.acceptsWrites(&s, p):
	case m.Rules.AllListedConnected && s.has(isMissing):
	case m.Rules.NotAfterPromotion && m.seemsPromoted(v):
	case m.Rules.NoSlotlessPrimary && !v.isAdmitted() && s.has(isSlotless):
	default:
		if !v.isAdmitted() {
			m.admit(&s, p)
		}
		v.size = s.connected(p)
		steps.Add(s, "server %d lowers its stored server count to %d", p+1, v.size)
	}
}
