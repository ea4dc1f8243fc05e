package replicas

import "github.com/quorumlock/quorumlock/integration/model/search"

// Address says how a node's plain address behaves. Behind one, the number of servers can fall.
type Address uint8

// Connections stay on a primary that has lost the address, until it stops or its clients leave.
const (
	NoAddress      Address = iota // Sentinel or a cluster; clients reach every primary
	LeadsToAll                    // new connections reach every primary
	MovesAfterStop                // at any time, but its old primary is stopped first
	MovesPromptly                 // also without that stop, at most wait after a server has left
	MovesUnevenly                 // like MovesPromptly, but until then it may lead to both
	MovesLate                     // at any time
)

func (a Address) moves() bool    { return a >= MovesAfterStop }
func (a Address) isPrompt() bool { return a == MovesPromptly || a == MovesUnevenly }

// A route says which connections lead to a server.
type route struct {
	addressed bool // new ones
	clients   bool // any
}

// addressSteps adds the steps in which the address moves to server i, or finishes leaving it.
func (m *model) addressSteps(s State, i int, steps *search.Steps[State]) {
	switch v := &s.servers[i]; {
	case !m.Address.moves():
	case v.role == current && !v.route.addressed:
		m.moveAddress(s, i, steps)
	case v.role == replaced && !v.route.addressed:
		m.rollBack(s, i, steps)
	case v.role != current && v.route.addressed && s.addresses() > 1:
		v.route.addressed = false
		steps.Add(s, "the address no longer leads to server %d", i+1)
	}
}

// moveAddress adds the move of the address to the current primary p.
func (m *model) moveAddress(s State, p int, steps *search.Steps[State]) {
	inTime := m.Address == MovesLate || (m.Address.isPrompt() && s.delay <= wait)
	switch {
	case inTime && m.Address == MovesUnevenly:
		s.servers[p].route.addressed = true
		steps.Fault(s, "the address ALSO leads to server %d", p+1)
	case inTime || !s.addressesPrimary():
		s.pointAddress(p)
		steps.Fault(s, "the address MOVES to server %d", p+1)
	}
}

// rollBack adds the return of the address to the replaced primary p. All other primaries stop.
func (m *model) rollBack(s State, p int, steps *search.Steps[State]) {
	for i := range m.Servers {
		if i != p && s.servers[i].isPrimary() {
			m.stop(&s, i)
		}
	}
	s.servers[p].role = current
	s.servers[p].rolledBack = true
	s.pointAddress(p)
	if m.allows(RollsBack) {
		steps.Fault(s, "the other primaries STOP, and the address returns to server %d", p+1)
	}
	m.restart(&s, p)
	steps.Fault(s, "the other primaries STOP, and server %d RESTARTS and gets the address", p+1)
}

func (s *State) pointAddress(p int) {
	for i := range s.servers {
		s.servers[i].route.addressed = i == p
	}
	s.delay = 0
}

// mustFinishMove reports whether the address has led to several servers for as long as it may.
func (m *model) mustFinishMove(s *State) bool {
	return m.Address == MovesUnevenly && s.delay >= wait && s.addresses() > 1
}

// settleRoutes connects clients where the address leads, and lets them leave a demoted primary.
func (m *model) settleRoutes(s *State) {
	for i := range m.Servers {
		v := &s.servers[i]
		if !m.Address.moves() {
			v.route.addressed = v.isPrimary()
		}
		stay := v.isPrimary() || m.allows(Detaches)
		v.route.clients = v.route.addressed || (v.route.clients && stay)
	}
	if !m.Address.isPrompt() || !s.hasReasonToMove() {
		s.delay = 0
	}
}

// hasReasonToMove reports whether a server has left that may yet get the address.
func (s *State) hasReasonToMove() bool {
	p := s.current()
	if s.left.Promotions == 0 && s.servers[p].route.addressed && s.addresses() == 1 {
		return false
	}
	return s.hasReplacedPrimary() || s.missesServer(p)
}

// clearAbandoned clears what no client can use before primary v restarts. That only saves states.
func (m *model) clearAbandoned(v *server) {
	switch {
	case v.role != replaced || v.route.addressed || m.allows(RollsBack):
	case !v.route.clients:
		v.voter = voter{key: v.key}
	case m.Rules.NewConnection:
		v.watch = watch{}
	}
}

// addresses returns to how many servers the address leads.
func (s *State) addresses() (n int) {
	for i := range s.servers {
		if s.servers[i].route.addressed {
			n++
		}
	}
	return n
}

func (s *State) addressesPrimary() bool {
	return s.has(func(v *server) bool { return v.route.addressed && v.isPrimary() })
}
