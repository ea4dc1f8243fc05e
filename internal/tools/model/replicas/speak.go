package replicas

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if s.now < m.LastTime {
		t := s
		t.now++
		steps.Add(t, "time %d", t.now)
	}
	for i := range m.Servers {
		if s.isPrimary(i) {
			m.admit(s, i, steps)
			m.serve(s, i, steps)
			m.restart(s, i, steps)
		} else {
			m.replicate(s, i, steps)
			m.promote(s, i, steps)
		}
		m.follow(s, i, steps)
	}
}

// admit adds the admission of a new dataset.
func (m *model) admit(s State, i int, steps *search.Steps[State]) {
	v := &s.servers[i]
	if !v.admitted && (!m.Rules.AdmitChecksNeed || m.needMet(&s, i)) {
		v.admitted, v.since = true, s.now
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
	for c := uint8(1); c <= 2; c++ {
		t := s
		t.servers[i].owner, t.servers[i].until, t.holds[c] = c, s.now+ttl, s.now+ttl
		if votes && enough && v.owner == 0 && s.holds[c] == 0 {
			steps.Add(t, "server %d grants the lock to client %d", i+1, c)
		}
		if v.owner == c && s.holds[c] != 0 && s.holds[c] < s.now+ttl &&
			(enough || !m.Rules.ExtendChecksNeed) && (votes || v.soleCopy || !m.Rules.ExtendChecksQuarantine) {
			steps.Add(t, "server %d extends the lock of client %d", i+1, c)
		}
	}
}
