package replicas

import "github.com/quorumlock/quorumlock/integration/model/search"

// A lock is the view of its holder. All other clients are alike, so the model does not name them.
type lock struct {
	validFor     uint8
	grantedTwice bool
}

// A tick is due at any one time, and may run at any later time, as with catch-up. Its record
// reaches no other server, which is the worst case.
type tick struct {
	due       bool
	recentFor uint8 // how much longer it lies within the last MaxTTL
	runs      uint8
}

func (v *server) votes() bool { return v.isAdmitted() && v.votesIn == 0 && v.grace > 0 }

// lockSteps adds the grant or the extension of the lock by primary p.
func (m *model) lockSteps(s State, p int, steps *search.Steps[State]) {
	v := &s.servers[p]
	switch {
	case m.Tick:
	case v.key == 0 && v.votes():
		s.lock = lock{validFor: ttl, grantedTwice: s.lock.validFor > 0}
		v.key = ttl
		steps.Add(s, "server %d grants the lock to a new client", p+1)
	case v.key > 0 && m.heldKeyCounts(v):
		s.lock.validFor = ttl
		v.key = ttl
		steps.Add(s, "server %d extends the lock", p+1)
	}
}

// heldKeyCounts reports whether a key on primary v proves that its lock is held.
func (m *model) heldKeyCounts(v *server) bool {
	onlyCopy := v.size == 0 || v.firstReplica
	return v.isAdmitted() &&
		(v.grace > 0 || !m.Rules.ExtendChecksNeed) &&
		(v.votesIn == 0 || onlyCopy || !m.Rules.ExtendChecksQuarantine)
}

// becomeDue adds the step in which the tick becomes due. A dataset that is admitted later cannot
// know whether the tick has run.
func (m *model) becomeDue(s State, steps *search.Steps[State]) {
	if !m.Tick || s.tick.due {
		return
	}
	s.tick.due = true
	if m.Address != NoAddress {
		s.tick.recentFor = ttl
	}
	for i := range m.Servers {
		v := &s.servers[i]
		overlaps := m.Rules.DoubtsTheOverlap && v.overlap > 0
		v.mayRun = v.isPrimary() && v.isAdmitted() && !overlaps
	}
	steps.Add(s, "the tick is due")
}

// runTick adds the step in which the tick runs with the vote of primary p.
func (m *model) runTick(s State, p int, steps *search.Steps[State]) {
	if v := &s.servers[p]; v.mayRun && v.votes() {
		v.mayRun = false
		s.tick.runs++
		steps.Add(s, "server %d commits the tick", p+1)
	}
}
