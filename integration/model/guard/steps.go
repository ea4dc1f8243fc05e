package guard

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
	for id := uint8(1); id < s.nextID; id++ {
		if s.known.Has(int(id)) {
			m.acquire(s, id, steps)
		}
	}
	m.admissionSteps(s, steps)
	m.keep(s, steps)
	m.changeID(s, steps)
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
		d.process, d.paired = p.process, m.TrustAOF && m.FailOvers > 0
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

// restart adds restarts of the primary. The new process has a new identity, and no data, the data
// of the snapshot, or all its data.
func (m *model) restart(s State, steps *search.Steps[State]) {
	if s.restarts > 0 {
		t := s
		t.restarts--
		p := m.newProcess(&t)
		steps.Fault(t, "server %d RESTARTS empty, id%d", s.primary+1, p.id)
		if s.hasSnapshot {
			p.data = s.snapshot
			steps.Fault(t, "server %d RESTARTS from its snapshot, id%d", s.primary+1, p.id)
		}
		if m.Synced {
			p.data = s.servers[s.primary].data
			steps.Fault(t, "server %d RESTARTS with all its data, id%d", s.primary+1, p.id)
		}
	}
	if s.slowBoots > 0 {
		s.slowBoots--
		p := m.newProcess(&s)
		p.startedAt -= maxTTL
		steps.Fault(s, "server %d RESTARTS empty, id%d; its clock is stepped and it looks old",
			s.primary+1, p.id)
	}
}

// newProcess replaces the primary's process and returns the new one.
func (m *model) newProcess(s *State) *server {
	p := &s.servers[s.primary]
	*p = server{id: s.nextID, startedAt: s.now}
	m.nameProcess(p)
	s.nextID++
	return p
}

// flushOrSnapshot adds FLUSHALL, and the saving of a snapshot that a later restart may load.
func (m *model) flushOrSnapshot(s State, steps *search.Steps[State]) {
	if s.snapshots > 0 {
		t := s
		t.snapshots--
		t.snapshot, t.hasSnapshot = s.servers[s.primary].data, true
		steps.Fault(t, "server %d saves a snapshot", s.primary+1)
	}
	if s.flushes > 0 {
		s.flushes--
		p := &s.servers[s.primary]
		p.data, p.flushed = data{}, true
		steps.Fault(s, "server %d is FLUSHED", s.primary+1)
	}
}

// failOver adds replication, which may lag indefinitely, and the promotion of the other server.
func (m *model) failOver(s State, steps *search.Steps[State]) {
	other := 1 - s.primary
	if s.cutOff == 0 && s.servers[other].data != s.servers[s.primary].data {
		t := s
		t.servers[other].data = s.servers[s.primary].data
		t.servers[other].replicated = true
		m.countCopy(&t.servers[other])
		steps.Add(t, "server %d copies the data of server %d", other+1, s.primary+1)
	}
	if s.failOvers == 0 {
		return
	}
	old := s.primary
	s.failOvers--
	s.primary = other
	o := &s.servers[other]
	if m.Rules.ReplicationID {
		o.id = s.nextID
		s.nextID++
	}
	o.promoted = m.IDChanges > 0 && !m.Moves
	if !m.Moves {
		o.replicated = true
		m.countCopy(o) // a server that never synced is another server behind the address; see Moves
	}
	if m.CutOff && s.cutOff == 0 {
		t := s
		t.cutOff, t.cutAt = old+1, s.now
		steps.Fault(t, "server %d is PROMOTED, id%d; server %d is cut off but running",
			other+1, o.id, old+1)
	}
	steps.Fault(s, "server %d is PROMOTED, id%d; server %d is demoted", other+1, o.id, old+1)
}

// extendOnCutOff lets A extend its lock on the old primary, which is on A's side of the partition.
// An extend requires only A's own key.
func (m *model) extendOnCutOff(s State, steps *search.Steps[State]) {
	if s.cutOff == 0 || s.holdsUntil == 0 {
		return
	}
	if m.Rules.MinReplicas && s.now >= s.cutAt+lag {
		return
	}
	d := &s.servers[s.cutOff-1].data
	if d.lockedUntil == 0 || s.holdsUntil >= s.now+ttl {
		return
	}
	s.holdsUntil = s.now + ttl
	d.lockedUntil = s.holdsUntil
	steps.Add(s, "A extends on server %d, cut off, until %d", s.cutOff, s.holdsUntil)
}
