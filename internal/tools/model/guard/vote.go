package guard

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if s.now < m.LastTime {
		t := s
		t.now++
		steps.Add(t, "time %d", t.now)
	}
	for id := uint8(1); id < s.nextID; id++ {
		if s.known.Has(int(id)) {
			m.acquire(s, id, steps)
		}
	}
	m.admissionSteps(s, steps)
	m.loadScripts(s, steps)
	m.restart(s, steps)
	m.flushOrSnapshot(s, steps)
	if m.FailOvers > 0 {
		m.failOver(s, steps)
		m.extendOnCutOff(s, steps)
	}
}

// usesScripts reports whether the text of the acquire script contains the identity.
func (m *model) usesScripts() bool { return m.Rules.Evidence >= ScriptLoaded }

// acquire adds an acquire by a client that knows the node by identity id. The client is A while the
// lock is free, and B while A holds it.
func (m *model) acquire(s State, id uint8, steps *search.Steps[State]) {
	p := &s.servers[s.primary]
	if m.usesScripts() && !p.scripts.Has(int(id)) {
		m.handleNoScript(s, id, steps)
		return
	}
	votes := p.data.marker == id && p.data.since+m.quarantine <= s.now && p.data.lockedUntil == 0
	if m.Rules.Evidence == InfoInPipeline && p.id != id {
		votes = false
	}
	if !votes {
		return
	}
	if s.holdsUntil != 0 {
		s.votedForB = true
		steps.Add(s, "B asks, expecting id%d: server %d, actually id%d, VOTES FOR B",
			id, s.primary+1, p.id)
		return
	}
	s.holdsUntil = s.now + ttl
	p.data.lockedUntil = s.holdsUntil
	steps.Add(s, "A asks, expecting id%d: server %d, actually id%d, grants until %d",
		id, s.primary+1, p.id, s.holdsUntil)
}

// handleNoScript adds the reaction to NOSCRIPT of a client that knows the node by identity id.
func (m *model) handleNoScript(s State, id uint8, steps *search.Steps[State]) {
	p := &s.servers[s.primary]
	switch {
	case m.Rules.Evidence == ScriptEvaled:
		p.scripts.Add(int(id))
		steps.Add(s, "a client EVALs its text for id%d", id)
	case m.Rules.Evidence == ScriptChecked && p.id != id:
		// The script enters the cache, but the same execution also corrects the marker.
		p.scripts.Add(int(id))
		p.admitted = true
		if p.data.marker != p.id {
			p.data.marker, p.data.since = p.id, s.now
		}
		s.known.Add(int(p.id))
		steps.Add(s, "a client EVALs its text for id%d, which finds id%d", id, p.id)
	}
}
