package replicas

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// restarts adds a restart of a primary with its data: a new memory, and the same replicas. If it
// has none on record, nobody else has its keys.
func (m *model) restarts(s State, i int, steps *search.Steps[State]) {
	if s.restarts == 0 {
		return
	}
	s.restarts--
	v := &s.servers[i]
	v.known, v.since, v.ever = false, 0, v.size == 0
	s.forget(i)
	steps.Fault(s, "server %d RESTARTS with its data", i+1)
}

// replicates adds the arrival of the primary's data at a replica.
func (m *model) replicates(s State, i int, steps *search.Steps[State]) {
	v := &s.servers[i]
	if v.follows == 0 {
		return
	}
	p := s.servers[v.follows-1]
	if v.owner != p.owner || v.until != p.until || v.size != p.size {
		v.owner, v.until, v.size = p.owner, p.until, p.size
		steps.Add(s, "server %d copies the data of server %d", i+1, v.follows)
	}
}

// isPromoted adds the promotion of a replica, and its absence.
func (m *model) isPromoted(s State, i int, steps *search.Steps[State]) {
	v := s.servers[i]
	if s.absences > 0 && v.follows != 0 {
		t := s
		t.absences--
		t.leaves(i)
		t.servers[i].follows = 0
		steps.Fault(t, "server %d is ABSENT", i+1)
	}
	if s.promotions == 0 || v.size == 0 {
		return
	}
	s.promotions--
	s.epoch++
	s.leaves(i)
	w := &s.servers[i]
	w.follows, w.epoch, w.known, w.since, w.ever = uint8(i+1), s.epoch, false, 0, false
	if v.size == 2 || !m.Rules.OnlyPairs {
		w.size--
	}
	s.forget(i)
	steps.Fault(s, "server %d is PROMOTED", i+1)
}

// follows lets server i become a replica of another primary. Nobody begins to follow one that was
// replaced.
func (m *model) follows(s State, i int, steps *search.Steps[State]) {
	for j := range m.Servers {
		v, p := s.servers[i], s.servers[j]
		if j == i || !s.isPrimary(j) || int(v.follows) == j+1 || p.epoch != s.epoch {
			continue
		}
		t := s
		if s.isPrimary(i) {
			t.forget(i)
			for k := range t.servers { // whoever followed it follows the new one, too
				if k != i && int(t.servers[k].follows) == i+1 {
					t.joins(k, j)
				}
			}
		} else {
			t.leaves(i)
		}
		t.joins(i, j)
		steps.Fault(t, "server %d follows server %d", i+1, j+1)
	}
	if size := s.servers[i].size; !m.Rules.NeverFewer && s.isPrimary(i) {
		if following, _ := s.there(i); following+1 < int(size) && 2*(following+1) > int(size) {
			s.servers[i].size--
			steps.Add(s, "server %d has one replica less on record", i+1)
		}
	}
}

// joins makes server i a replica of j, with its data. With its first replica a primary has a new
// memory. The other replicas learn of the new one before anybody is promoted: that takes no more
// than an admission, and replicas that are promoted within seconds are not covered.
func (s *State) joins(i, j int) {
	p := &s.servers[j]
	if p.size == 0 {
		p.known, p.since = false, 0
	}
	following, _ := s.there(j)
	if int(s.servers[i].follows) != j+1 {
		following++
	}
	if size := uint8(following + 1); size > p.size {
		p.size = size
		for k := range s.servers {
			if int(s.servers[k].follows) == j+1 {
				s.servers[k].size = size
			}
		}
	}
	left, leftAt := s.servers[i].left, s.servers[i].leftAt
	s.servers[i] = server{follows: uint8(j + 1), left: left, leftAt: leftAt,
		size: p.size, owner: p.owner, until: p.until}
}

// leaves notes which primary server i leaves.
func (s *State) leaves(i int) {
	v := &s.servers[i]
	if v.follows != 0 {
		v.left, v.leftAt = v.follows, s.now
	}
}

// forget ends what was known of the replicas that server i had in an earlier life.
func (s *State) forget(i int) {
	for k := range s.servers {
		if int(s.servers[k].left) == i+1 {
			s.servers[k].left, s.servers[k].leftAt = 0, 0
		}
	}
}
