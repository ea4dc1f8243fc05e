package replicas

// State is one moment of a run.
type State struct {
	now     uint8
	servers [most]server
	holds   [3]uint8 // by client, from 1: until when its lock is valid
	epoch   uint8    // promotions so far

	promotions, restarts, absences uint8 // what may still happen
}

// server is one process and its data.
type server struct {
	follows uint8 // the number of its primary, from 1; its own if it is one; 0: it follows nobody
	left    uint8 // the primary that it left, from 1, and when
	leftAt  uint8
	epoch   uint8 // when it was promoted

	size  uint8 // on record: of how many servers the node consists; 0: it never had a replica
	known bool  // its memory was admitted
	since uint8 // when
	ever  bool  // its memory began in a node without replicas, so nobody else has its keys

	owner uint8 // of the lock, and until when the key lives
	until uint8
}

type model struct{ Config }

// Initial is a primary that votes, and its replicas.
func (m *model) Initial() []State {
	s := State{now: firstTime, promotions: m.Promotions, restarts: m.Restarts, absences: m.Absences}
	for i := range m.Servers {
		v := &s.servers[i]
		if !m.Alone {
			v.follows, v.size = 1, uint8(m.Servers)
		}
	}
	s.servers[0].follows, s.servers[0].known, s.servers[0].ever = 1, true, m.Alone || m.Servers == 1
	if m.Servers == 1 {
		s.servers[0].size = 0
	}
	return []State{s}
}

// Settle ends keys and locks, and forgets replicas that left long ago.
func (m *model) Settle(s *State) {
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

// Sort changes nothing.
func (m *model) Sort(*State) {}

// Broken reports two holders.
func (m *model) Broken(s State) string {
	if s.holds[1] != 0 && s.holds[2] != 0 {
		return "two holders"
	}
	return ""
}

func (s *State) isPrimary(i int) bool { return int(s.servers[i].follows) == i+1 }

// there counts the replicas that follow primary p, and those that did until shortly.
func (s *State) there(p int) (following, lately int) {
	for i := range s.servers {
		switch v := &s.servers[i]; {
		case i == p:
		case int(v.follows) == p+1:
			following++
			lately++
		case int(v.left) == p+1:
			lately++
		}
	}
	return following, lately
}

// enough reports whether primary p may speak for the node.
func (m *model) enough(s *State, p int) bool {
	following, lately := s.there(p)
	switch m.Rules.Need {
	case NoReplicas:
		return following == 0
	case OneReplica:
		return lately >= 1
	case OneOnFirst:
		return p != 0 || lately >= 1
	}
	return 2*(1+lately) > int(s.servers[p].size)
}
