package replicas

import (
	"math/bits"

	"github.com/quorumlock/quorumlock/integration/model/search"
)

// followSteps adds the steps in which server i starts to follow another. A primary is demoted by
// that, and a stopped server stands for a new one.
func (m *model) followSteps(s State, i int, steps *search.Steps[State]) {
	v := &s.servers[i]
	if v.absent {
		t := s
		t.servers[i].absent = false
		t.servers[i].lags = m.MinReplicas
		steps.Add(t, "server %d returns", i+1)
	}
	if v.lags {
		t := s
		t.servers[i].lags = false
		steps.Add(t, "clients count server %d", i+1)
	}
	for j := range m.Servers {
		if j == i || v.isSetToFollow(&s.servers[j]) || !m.mayFollow(&s, i, j) {
			continue
		}
		t := s
		m.follow(&t, i, j)
		if v.role == stopped {
			steps.Fault(t, "a new server %d follows server %d", i+1, j+1)
		} else {
			steps.Fault(t, "server %d follows server %d", i+1, j+1)
		}
	}
}

// mayFollow reports whether the operator may make server i a replica of server j.
func (m *model) mayFollow(s *State, i, j int) bool {
	v := &s.servers[i]
	switch source := &s.servers[j]; {
	case source.role == replaced || source.rolledBack:
		seen := source.lookout.missingFor == checkEvery || !m.followsAddress()
		return m.allows(GrowsReplaced) && !v.isPrimary() && (seen || m.allows(Unseen))
	case v.role != stopped:
		return source.role == current
	case source.role == current && source.route.clients, source.role == replica && m.allows(Chains):
		return m.allows(GrowsSuccessor) || !s.hasReplacedPrimary()
	}
	return false
}

// follow makes server i a replica of server j. The replicas of i stay with it, and so form a chain.
// Only a cluster moves them to j.
func (m *model) follow(s *State, i, j int) {
	v := &s.servers[i]
	source := s.assignName(j)
	if m.Cluster {
		s.redirect(i, source)
		s.clearLists(i)
	}
	m.unlink(s, i)
	v.role = replica
	v.follows = source
	v.lags = m.MinReplicas
	v.voter = voter{}
}

// unlink makes server i follow no other.
func (m *model) unlink(s *State, i int) {
	m.listSilent(s, i)
	s.servers[i].follows = 0
	s.servers[i].absent = false
}

// redirect gives the replicas of server i the source with this name, or none if it is 0.
func (s *State) redirect(i int, source uint8) {
	for k := range s.servers {
		if v := &s.servers[k]; v.isSetToFollow(&s.servers[i]) {
			v.follows = source
			v.absent = v.absent && source != 0
		}
	}
}

// replicate copies the record of server i to its replicas, and to theirs.
func (s *State) replicate(i int) {
	source := &s.servers[i]
	if source.name == 0 {
		return
	}
	for k := range s.servers {
		if v := &s.servers[k]; v.isLinkedTo(source) {
			v.record = source.record
			s.replicate(k)
		}
	}
}

// assignName gives server i the first free name unless it has one, and returns its name.
func (s *State) assignName(i int) uint8 {
	if s.servers[i].name == 0 {
		var taken uint8
		for k := range s.servers {
			taken |= 1 << s.servers[k].name
		}
		s.servers[i].name = uint8(bits.TrailingZeros8(^taken))
	}
	return s.servers[i].name
}

func (v *server) isSetToFollow(source *server) bool {
	return v.follows != 0 && v.follows == source.name
}

func (v *server) isLinkedTo(source *server) bool { return v.isSetToFollow(source) && !v.absent }

func (v *server) isCountedAt(primary *server) bool { return v.isLinkedTo(primary) && !v.lags }

// connected returns how many servers the clients of primary p count: p itself, and its direct
// replicas that do not lag.
func (s *State) connected(p int) uint8 {
	n := uint8(1)
	for i := range s.servers {
		if s.servers[i].isCountedAt(&s.servers[p]) {
			n++
		}
	}
	return n
}

// online returns how many servers Redis counts on primary p: p itself, and all its direct replicas.
func (s *State) online(p int) uint8 {
	n := uint8(1)
	for i := range s.servers {
		if s.servers[i].isLinkedTo(&s.servers[p]) {
			n++
		}
	}
	return n
}

func (s *State) missesServer(p int) bool { return s.connected(p) < s.servers[p].size }

// has reports whether any server matches.
func (s *State) has(matches func(*server) bool) bool {
	for i := range s.servers {
		if matches(&s.servers[i]) {
			return true
		}
	}
	return false
}

func (s *State) hasReplacedPrimary() bool {
	return s.has(func(v *server) bool { return v.role == replaced })
}

func (s *State) isFollowed(i int) bool {
	return s.has(func(v *server) bool { return v.isSetToFollow(&s.servers[i]) })
}

// isChained reports whether the source of server i is a replica.
func (s *State) isChained(i int) bool {
	return s.has(func(v *server) bool { return v.role == replica && s.servers[i].isSetToFollow(v) })
}

// current returns the index of the current primary. There is always exactly one.
func (s *State) current() (p int) {
	for s.servers[p].role != current {
		p++
	}
	return p
}
