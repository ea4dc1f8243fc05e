package guard

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

// admissionSteps adds the admission of the node by a client that does not know its identity, or no
// longer does. The admission script reads the identity itself, so it cannot arrive too late.
func (m *model) admissionSteps(s State, steps *search.Steps[State]) {
	switch m.Rules.ShortCut {
	case NoShortCut:
		m.admit(s, false, "admission", steps)
	case ByUptime:
		m.admit(s, true, "admission by a client that never saw the node", steps)
		if s.known != 0 {
			m.admit(s, false, "admission by a client that knew it", steps)
		}
	default:
		// Two messages: first EVALSHA, which reveals whether the script is cached, then EVAL.
		if s.servers[s.primary].admitted {
			m.admit(s, false, "admission, by EVALSHA", steps)
		} else if !s.assumedNew {
			t := s
			t.assumedNew = true
			steps.Add(t, "EVALSHA of the admission: NOSCRIPT, so the node is assumed to be new")
		}
		if s.assumedNew {
			m.admit(s, true, "admission as new, by EVAL", steps)
		}
	}
}

// admit writes the marker, unless it already belongs to this dataset. The quarantine counts from
// now, or from the process start if the node is assumed to be new.
func (m *model) admit(s State, asNew bool, how string, steps *search.Steps[State]) {
	p := &s.servers[s.primary]
	if d := &p.data; d.marker != p.id {
		if m.Rules.ShortCut == ByCounters && (p.replicated || p.flushed) {
			asNew = false
		}
		asNew = asNew && d.marker == 0
		d.marker, d.since = p.id, s.now
		if asNew {
			d.since = p.startedAt
		}
	}
	p.admitted = true
	s.known.Add(int(p.id))
	s.assumedNew = false
	switch {
	case m.Rules.Evidence == ScriptChecked:
		p.scripts.Add(int(p.id))
	case m.usesScripts():
		s.loading.Add(int(p.id))
	}
	steps.Add(s, "%s, of server %d: id%d, quarantined since %d",
		how, s.primary+1, p.id, p.data.since)
}

// loadScripts adds the arrival of the SCRIPT LOAD that follows an admission. A client library may
// repeat it on a new connection.
func (m *model) loadScripts(s State, steps *search.Steps[State]) {
	p := &s.servers[s.primary]
	for id := uint8(1); id < s.nextID; id++ {
		if s.loading.Has(int(id)) && !p.scripts.Has(int(id)) {
			t := s
			t.servers[s.primary].scripts.Add(int(id))
			steps.Add(t, "SCRIPT LOAD of the text for id%d reaches server %d", id, s.primary+1)
		}
	}
}
