package guard

import "github.com/quorumlock/quorumlock/integration/model/search"

// keep adds the admissions that give the marker a new identity, and start no quarantine. The
// ordinary admission stays possible, as from a client of an earlier release.
func (m *model) keep(s State, steps *search.Steps[State]) {
	p, rules := &s.servers[s.primary], m.Rules
	if p.data.marker == 0 || p.data.marker == p.id || p.promoted {
		return
	}
	durable := m.TrustAOF && (m.Synced || !rules.CheckSync) && !(p.data.paired && rules.CheckPair)
	sameProcess := m.IDChanges > 0 && (p.data.process == p.process || !rules.CheckProcess)
	if durable || sameProcess {
		p.data.marker, p.data.process, p.admitted = p.id, p.process, true
		s.known.Add(int(p.id))
		steps.Add(s, "admission of server %d: id%d KEEPS the marker", s.primary+1, p.id)
	}
}

// changeID gives the running primary a new identity, and clears its previous one.
func (m *model) changeID(s State, steps *search.Steps[State]) {
	if s.idChanges == 0 {
		return
	}
	p := &s.servers[s.primary]
	p.id, p.promoted = s.nextID, false
	s.nextID++
	s.idChanges--
	steps.Fault(s, "server %d CHANGES its identity to id%d", s.primary+1, p.id)
}

// copyStep is larger than any identity.
const copyStep = 8

// countCopy records that a process has received data by replication.
func (m *model) countCopy(p *server) {
	if m.IDChanges > 0 && m.Rules.CheckReplicated {
		p.process += copyStep
	}
}

// nameProcess gives a new process its run ID. Other checks do without one, and have fewer states.
func (m *model) nameProcess(p *server) {
	if m.IDChanges > 0 {
		p.process = p.id
	}
}
