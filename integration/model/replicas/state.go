package replicas

// State is a snapshot of the modeled system.
type State struct {
	now     uint8
	servers [maxServers]server
	holds   [3]uint8 // by client, from 1: when its lock ends
	epoch   uint8    // promotions so far
	tick    tick

	promotions, restarts, absences, removals uint8 // the remaining fault budget

	// Only behind a plain address.
	route     route
	pauseTick pauseTick
}

// server is one process and its data.
type server struct {
	follows uint8 // its primary, from 1; itself if it is a primary; 0 if none
	left    uint8 // the primary that it left, from 1, and when
	leftAt  uint8
	epoch   uint8 // when it was promoted

	size     uint8 // the node's stored server count; 0 if it never had a replica
	admitted bool  // its dataset was admitted
	since    uint8 // when it was admitted
	soleCopy bool  // its dataset started without replicas, so no other server has its keys

	owner uint8 // of the lock, and when the key expires
	until uint8

	hasTick bool // it has the record of the tick

	view view // its lists are only for a cluster

	// Only behind a plain address.
	watch      watch
	silentFor  uint8 // how much longer it lists a silent replica
	mayCatchUp bool  // by its records, the pauseTick is due and has not run
}

type model struct{ Config }

// Initial returns the state with a voting primary and its replicas.
func (m *model) Initial() []State {
	s := State{now: firstTime, promotions: m.Promotions, restarts: m.Restarts, absences: m.Absences,
		removals: m.Removals}
	for i := range m.Servers {
		v := &s.servers[i]
		if !m.Alone {
			v.follows, v.size = 1, uint8(m.Servers)
		}
	}
	s.servers[0].follows, s.servers[0].admitted, s.servers[0].soleCopy = 1, true, m.Alone ||
		m.Servers == 1
	if m.Servers == 1 {
		s.servers[0].size = 0
	}
	m.listReplicas(&s, 0)
	return []State{s}
}

// Settle expires keys and locks, and clears the records of replicas that left long ago.
func (m *model) Settle(s *State) {
	if m.Silent {
		s.listSilent()
	}
	for i := range s.servers {
		v := &s.servers[i]
		if s.now >= v.until {
			v.owner, v.until = 0, 0
		}
		if v.left != 0 && s.now >= v.leftAt+lag {
			v.left, v.leftAt = 0, 0
		}
	}
	for c := range s.holds {
		if s.now >= s.holds[c] {
			s.holds[c] = 0
		}
	}
}

// Sort does nothing.
func (m *model) Sort(*State) {}

// Violation reports two holders of the lock, or two runs of a tick.
func (m *model) Violation(s State) string {
	if s.holds[1] != 0 && s.holds[2] != 0 {
		return "two holders"
	}
	if s.tick.runs > 1 || s.pauseTick.runs > 1 {
		return "two runs"
	}
	return ""
}

func (s *State) isPrimary(i int) bool { return int(s.servers[i].follows) == i+1 }

// countReplicas returns how many replicas follow primary p, and that number plus the replicas that
// left recently.
func (s *State) countReplicas(p int) (following, recent int) {
	for i := range s.servers {
		switch v := &s.servers[i]; {
		case i == p:
		case int(v.follows) == p+1:
			following++
			recent++
		case int(v.left) == p+1:
			recent++
		}
	}
	return following, recent
}

// needMet reports whether primary p may vote for the node.
func (m *model) needMet(s *State, p int) bool {
	following, recent := s.countReplicas(p)
	switch m.Rules.Need {
	case NoReplicas:
		return following == 0
	case OneReplica:
		return recent >= 1
	case OneOnFirst:
		return p != 0 || recent >= 1
	}
	return 2*(1+recent) > int(s.servers[p].size)
}
