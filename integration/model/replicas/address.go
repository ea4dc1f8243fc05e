package replicas

import "github.com/quorumlock/quorumlock/integration/model/search"

// Address says how a node's plain address behaves. Behind one, the number of servers can fall.
type Address uint8

// A client keeps its connections to a primary that has lost the address, until that server stops.
const (
	NoAddress      Address = iota // Sentinel or a cluster; clients reach every primary
	LeadsToAll                    // new connections reach every primary
	MovesAfterStop                // at any time, but its old primary is stopped first
	MovesPromptly                 // like MovesAfterStop, or sooner than wait after a server has left
	MovesLate                     // at any time
)

// A route is the state of the address.
type route struct {
	leadsTo uint8 // the index of a server
	used    uint8 // bit i: the address has led to server i, which therefore has clients
	delay   uint8 // how long a server has been missing, up to wait
}

// hasClients reports whether any connection leads to server i.
func (m *model) hasClients(s *State, i int) bool {
	return m.hasAddress(s, i) || s.route.used&(1<<i) != 0
}

// hasAddress reports whether a new connection can lead to server i.
func (m *model) hasAddress(s *State, i int) bool {
	return m.Address == NoAddress || m.Address == LeadsToAll || int(s.route.leadsTo) == i
}

// moveAddress adds the steps in which the address moves to primary p. A move back to a replaced
// primary is a rollback, which always stops its successor.
func (m *model) moveAddress(s State, p int, steps *search.Steps[State]) {
	if m.hasAddress(&s, p) {
		return
	}
	old := int(s.route.leadsTo)
	s.route.leadsTo = uint8(p)
	s.route.used |= 1 << old
	inTime := m.Address == MovesLate || m.Address == MovesPromptly && s.route.delay < wait
	if inTime && s.servers[p].epoch == s.epoch {
		steps.Fault(s, "the address MOVES to server %d", p+1)
	}
	s.stop(old)
	steps.Fault(s, "server %d STOPS, and the address moves to server %d", old+1, p+1)
}

// stop ends server i. It may come back as a new replica.
func (s *State) stop(i int) {
	if !s.isPrimary(i) {
		s.leave(i)
	}
	s.servers[i] = server{left: s.servers[i].left, leftAt: s.servers[i].leftAt}
	s.route.used &^= 1 << i
	s.clearFormerReplicas(i)
	for k := range s.servers {
		if int(s.servers[k].follows) == i+1 {
			s.servers[k].follows = 0
		}
	}
}
