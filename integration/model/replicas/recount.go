package replicas

import "github.com/quorumlock/quorumlock/integration/model/search"

// A watch is a primary's record of the clients' checks. It names the dataset, so it is void after a
// restart, and on a replica.
//
// A check can only bring the recount nearer. So clients check whenever they can, which is the worst
// case. Only the last check is a step, which may come late or never.
type watch struct {
	phase phase
	left  uint8 // of the phase
	age   uint8 // of the last check
}

type phase uint8

const (
	unwatched phase = iota
	complete        // the majority was connected
	waiting
	quarantined
)

// hasWaited reports whether the first check without a majority is at least this old.
func (w watch) hasWaited(duration uint8) bool {
	return w.phase == quarantined || (w.phase == waiting && w.left+duration <= wait)
}

// check records that primary p has its majority, or that a check without it counts.
func (m *model) check(s *State, p int) {
	v := &s.servers[p]
	unrecorded := m.allows(PromotesOnReturn) && v.watch.phase >= waiting
	switch {
	case m.Address == NoAddress || !v.route.clients || v.size < 2:
	case m.checkCounts(s, p):
		m.advance(&v.watch)
	case v.isAdmitted() && m.needMet(s, p) && !unrecorded:
		v.watch = watch{phase: complete}
	}
}

// checkCounts reports whether recount.lua would accept a check of primary p.
func (m *model) checkCounts(s *State, p int) bool {
	v := &s.servers[p]
	connected := s.connected(p)
	switch {
	case m.needMet(s, p) || !m.acceptsWrites(s, p):
		return false
	case m.Rules.NewConnection && !v.route.addressed:
		return false
	case m.Rules.NoSilentReplica && v.silentFor > 0:
		return false
	case v.countedFor == predecessor, v.countedFor == loaded:
		return 2*connected == v.size || !m.Rules.PromotedNeedsHalf
	}
	return v.watch.phase != unwatched
}

// advance records a check that counts.
func (m *model) advance(w *watch) {
	if w.phase < waiting {
		w.phase = waiting
		if m.Rules.WaitForAddress {
			w.left = wait
		}
	}
	restarts := m.Rules.GapRestartsQuarantine && w.phase == quarantined && w.age >= quarantine
	if (w.phase == waiting && w.left == 0) || restarts {
		w.phase = quarantined
		if m.Rules.QuarantineBeforeRecount {
			w.left = quarantine
		}
	}
	w.age = 0
}

// recount adds the last check of primary p, which lowers its number of servers.
func (m *model) recount(s State, p int, steps *search.Steps[State]) {
	v := &s.servers[p]
	if v.watch != (watch{phase: quarantined}) || !m.checkCounts(&s, p) {
		return
	}
	if !v.isAdmitted() {
		v.mayRun = s.tick.due
	}
	if m.Rules.DoubtsThePause && s.tick.recentFor == 0 {
		v.mayRun = false
	}
	v.record = record{size: s.connected(p), countedFor: itself}
	v.watch = watch{}
	steps.Add(s, "server %d ends its wait, and counts %d servers", p+1, v.size)
}

// ageWatch lets one unit of time pass.
func (m *model) ageWatch(w *watch) {
	countDown(&w.left)
	switch {
	case w.phase == unwatched:
	case w.age < maxGap:
		w.age++
	case m.Rules.NoGap:
		*w = watch{}
	}
}

// listSilent makes the primary that server i is about to leave list it as silent.
func (m *model) listSilent(s *State, i int) {
	for p := range m.Servers {
		if v := &s.servers[p]; m.Silent && v.isPrimary() && s.servers[i].isLinkedTo(v) {
			v.silentFor = timeout
		}
	}
}
