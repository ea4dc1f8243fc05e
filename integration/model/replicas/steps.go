package replicas

import (
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if s.now < m.LastTime {
		t := s
		t.now++
		steps.Add(t, "time %d", t.now)
	}
	if m.Address != NoAddress {
		t := s
		m.age(&t)
		steps.Add(t, "time passes")
	}
	for i := range m.Servers {
		if s.isPrimary(i) && m.hasClients(&s, i) {
			m.admit(s, i, steps)
			m.misdirect(s, i, steps)
			m.serve(s, i, steps)
		}
		if s.isPrimary(i) {
			m.restart(s, i, steps)
		} else {
			m.replicate(s, i, steps)
			m.promote(s, i, steps)
		}
		m.follow(s, i, steps)
		if m.Cluster {
			m.clusterSteps(s, i, steps)
		}
		if m.Address != NoAddress && s.isPrimary(i) {
			m.addressSteps(s, i, steps)
		}
	}
}

// admit adds the admission of a new dataset.
func (m *model) admit(s State, i int, steps *search.Steps[State]) {
	v := &s.servers[i]
	if !v.admitted && (!m.Rules.AdmitChecksNeed || m.needMet(&s, i)) {
		v.admitted, v.since, v.view.countedFor = true, s.now, itself
		steps.Add(s, "server %d is admitted", i+1)
	}
}

// serve adds the grants and extends of a primary. The primary votes after its quarantine. since is
// 0 if it has voted from the start.
func (m *model) serve(s State, i int, steps *search.Steps[State]) {
	quarantine := uint8(ttl)
	if m.Rules.WaitForLag && s.servers[i].size > 0 {
		quarantine += lag
	}
	v := s.servers[i]
	votes := v.admitted && (v.since == 0 || v.since+quarantine <= s.now)
	enough := m.needMet(&s, i)
	if m.Tick {
		if votes && enough {
			m.tickSteps(s, i, steps)
		}
		return
	}
	for c := uint8(1); c <= 2; c++ {
		t := s
		t.servers[i].owner, t.servers[i].until, t.holds[c] = c, s.now+ttl, s.now+ttl
		if votes && enough && v.owner == 0 && s.holds[c] == 0 {
			steps.Add(t, "server %d grants the lock to client %d", i+1, c)
		}
		if v.owner == c && s.holds[c] != 0 && s.holds[c] < s.now+ttl &&
			(enough || !m.Rules.ExtendChecksNeed) &&
			(votes || v.soleCopy || !m.Rules.ExtendChecksQuarantine) {
			steps.Add(t, "server %d extends the lock of client %d", i+1, c)
		}
	}
}

// restart adds the restart of a primary with its data. The primary gets a new dataset identity and
// keeps its replicas. If it never had a replica, no other server has its keys.
func (m *model) restart(s State, i int, steps *search.Steps[State]) {
	if s.restarts == 0 {
		return
	}
	s.restarts--
	v := &s.servers[i]
	v.admitted, v.since, v.soleCopy = false, 0, v.size == 0
	s.clearFormerReplicas(i)
	if m.Cluster || m.Address != NoAddress {
		v.view.countedFor, v.watch = unknown, watch{}
	}
	steps.Fault(s, "server %d RESTARTS with its data", i+1)
}

// replicate adds the arrival of the primary's data at a replica.
func (m *model) replicate(s State, i int, steps *search.Steps[State]) {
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

// promote adds the promotion of a replica, and its absence.
func (m *model) promote(s State, i int, steps *search.Steps[State]) {
	v := s.servers[i]
	if s.absences > 0 && v.follows != 0 {
		t := s
		t.absences--
		t.leave(i)
		t.servers[i].follows = 0
		steps.Fault(t, "server %d is ABSENT", i+1)
	}
	if s.promotions == 0 || v.size == 0 {
		return
	}
	s.promotions--
	s.epoch++
	s.leave(i)
	w := &s.servers[i]
	w.follows, w.epoch, w.admitted, w.since, w.soleCopy = uint8(i+1), s.epoch, false, 0, false
	if v.size == 2 || !m.Rules.OnlyPairs {
		w.size--
	}
	s.clearFormerReplicas(i)
	m.listReplaced(&s, i)
	if m.Address != NoAddress {
		w.view.countedFor = predecessor
	}
	steps.Fault(s, "server %d is PROMOTED", i+1)
}

// follow lets server i become a replica of another primary. No server starts to follow a primary
// that was replaced.
func (m *model) follow(s State, i int, steps *search.Steps[State]) {
	for j := range m.Servers {
		v, p := s.servers[i], s.servers[j]
		if j == i || !s.isPrimary(j) || int(v.follows) == j+1 || p.epoch != s.epoch {
			continue
		}
		t := s
		if s.isPrimary(i) {
			t.clearFormerReplicas(i)
			for k := range t.servers { // its replicas follow the new primary too
				if k != i && int(t.servers[k].follows) == i+1 {
					t.join(k, j)
				}
			}
		} else {
			t.leave(i)
		}
		t.join(i, j)
		m.listReplicas(&t, j)
		steps.Fault(t, "server %d follows server %d", i+1, j+1)
	}
	if size := s.servers[i].size; !m.Rules.NeverFewer && s.isPrimary(i) {
		if following, _ := s.countReplicas(i); following+1 < int(size) &&
			2*(following+1) > int(size) {
			s.servers[i].size--
			steps.Add(s, "server %d lowers its stored server count", i+1)
		}
	}
}

// join makes server i a replica of j and copies j's data. A primary gets a new dataset identity
// with its first replica. The other replicas learn of the new one before any promotion. That takes
// no longer than an admission, and promotions within seconds are not covered.
func (s *State) join(i, j int) {
	p := &s.servers[j]
	if p.size == 0 {
		p.admitted, p.since = false, 0
	}
	following, _ := s.countReplicas(j)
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

// leave records which primary server i leaves.
func (s *State) leave(i int) {
	v := &s.servers[i]
	if v.follows != 0 {
		v.left, v.leftAt = v.follows, s.now
	}
}

// clearFormerReplicas clears the records of replicas that left server i before its role or process
// changed.
func (s *State) clearFormerReplicas(i int) {
	for k := range s.servers {
		if int(s.servers[k].left) == i+1 {
			s.servers[k].left, s.servers[k].leftAt = 0, 0
		}
	}
}
