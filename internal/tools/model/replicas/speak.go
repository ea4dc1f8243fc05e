package replicas

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// Next adds everything that can happen.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if s.now < m.LastTime {
		t := s
		t.now++
		steps.Add(t, "time %d", t.now)
	}
	for i := range m.Servers {
		if s.isPrimary(i) {
			m.isAdmitted(s, i, steps)
			m.speaks(s, i, steps)
			m.restarts(s, i, steps)
		} else {
			m.replicates(s, i, steps)
			m.isPromoted(s, i, steps)
		}
		m.follows(s, i, steps)
	}
}

// isAdmitted adds the admission of a new memory.
func (m *model) isAdmitted(s State, i int, steps *search.Steps[State]) {
	v := &s.servers[i]
	if !v.known && (!m.Rules.WaitNeeds || m.enough(&s, i)) {
		v.known, v.since = true, s.now
		steps.Add(s, "server %d is admitted", i+1)
	}
}

// speaks adds the grants and the extensions of a primary. It votes when it has waited; since is 0 if
// it did so from the beginning.
func (m *model) speaks(s State, i int, steps *search.Steps[State]) {
	wait := uint8(ttl)
	if m.Rules.WaitForLag && s.servers[i].size > 0 {
		wait += lag
	}
	v := s.servers[i]
	votes := v.known && (v.since == 0 || v.since+wait <= s.now)
	enough := m.enough(&s, i)
	for c := uint8(1); c <= 2; c++ {
		t := s
		t.servers[i].owner, t.servers[i].until, t.holds[c] = c, s.now+ttl, s.now+ttl
		if votes && enough && v.owner == 0 && s.holds[c] == 0 {
			steps.Add(t, "server %d grants the lock to client %d", i+1, c)
		}
		if v.owner == c && s.holds[c] != 0 && s.holds[c] < s.now+ttl &&
			(enough || !m.Rules.HeldToo) && (votes || v.ever || !m.Rules.OwnMemory) {
			steps.Add(t, "server %d extends the lock of client %d", i+1, c)
		}
	}
}
