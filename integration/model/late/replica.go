package late

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if !s.isLate {
		t := s
		t.isLate = true
		steps.Add(t, "the tick's Grace is over")
	}
	for k := range m.attempts {
		if s.claims.Has(k) {
			t := s
			t.claims.Remove(k)
			steps.Add(t, "%s's claim ends", m.names[k])
		}
		if !s.dead.Has(m.replica(k)) {
			m.replicaSteps(s, k, steps)
		}
		for i := range s.nodes {
			m.nodeSteps(s, k, i, steps)
		}
	}
	if m.Waits {
		m.neighborSteps(s, steps)
	}
	m.faultSteps(s, steps)
}

// replicaSteps adds the steps that attempt k can take on its own.
func (m *model) replicaSteps(s State, k int, steps *search.Steps[State]) {
	switch s.attempts[k].phase {
	case idle:
		m.begin(s, k, steps)
	case checked:
		m.claim(s, k, steps)
	case locking:
		m.lockBeforeCommit(s, k, steps)
	case committing:
		m.finishCommit(s, k, steps)
	case committed:
		m.takeRunLock(s, k, steps)
	case locked:
		m.startRun(s, k, steps)
	case running:
		m.endRun(s, k, steps)
	}
}

// begin adds the first step of attempt k. A replica makes its attempts one after another. A replica
// of an older version makes none once the tick's Grace is over.
func (m *model) begin(s State, k int, steps *search.Steps[State]) {
	follows := k > 0 && m.replica(k-1) == m.replica(k)
	switch {
	case follows && s.attempts[k-1].phase != over, s.isLate && m.isOld(k) && !m.hasLongGrace(k):
	case s.isLate && !m.hasLongGrace(k) && !m.Rules.CheckAfterClaim:
		if s.lock == 0 {
			s.attempts[k].phase = checked
			steps.Add(s, "%s sees that the run lock is free", m.names[k])
		}
	default:
		m.claim(s, k, steps)
	}
}

// claim adds a step for each set of nodes on which attempt k can win the claim lock.
func (m *model) claim(s State, k int, steps *search.Steps[State]) {
	late := s.isLate && !m.hasLongGrace(k)
	for set := range bitset.Set(1 << nodes) {
		if !m.canGrant(&s, set, late) {
			continue
		}
		t := s
		t.token++
		t.claims.Add(k)
		t.attempts[k].late, t.attempts[k].token = late, t.token
		for i := range t.nodes {
			if set.Has(i) {
				t.nodes[i].owner = idOf(k)
			}
		}
		decision := m.decide(&t, k, set)
		steps.Add(t, "%s claims the tick%s on nodes %v: %s", m.names[k], lateSuffix(late),
			nodeSetText(set), decision)
	}
}

// canGrant reports whether the nodes in a set can grant a claim and form a quorum.
func (m *model) canGrant(s *State, set bitset.Set, late bool) bool {
	grant := 0
	for i := range s.nodes {
		n := &s.nodes[i]
		can := n.owner == 0 && !n.quarantined && (!n.behind || (late && !m.Rules.NotBeforeDue))
		switch {
		case set.Has(i) && !can, m.AllNodes && can && !set.Has(i):
			return false
		case set.Has(i):
			grant++
		}
	}
	return grant >= quorum
}

// decide reads the nodes in a set and chooses what attempt k does with the tick.
func (m *model) decide(s *State, k int, set bitset.Set) string {
	r := m.read(s, k, set)
	a := &s.attempts[k]
	switch {
	case a.late && s.lock != 0 && m.Rules.CheckRunLock && m.Rules.CheckAfterClaim:
		m.leave(s, k)
		return "the run lock is held"
	case a.late && r.ended:
		m.leave(s, k)
		return "its run has finished"
	case a.late && r.wasLost:
		m.leave(s, k)
		return "it may have been reported as lost"
	case !r.free && (!a.late || !r.mayBeLost):
		m.leave(s, k)
		return "taken or undecided"
	}
	mayHaveRun := a.late && (!r.free || r.sawRetry)
	if mayHaveRun && !r.sawLost && r.runs < m.Runs {
		a.earlier = r.runs
		m.sendCommits(s, k, m.intactNodes(s, set))
		return "its replica is gone, sends commits for a retry"
	}
	if m.Waits && !mayHaveRun && !(a.late && r.sawLost) {
		return m.decideWaiting(s, k, set)
	}
	if m.Runs > 0 && !a.late {
		set = m.intactNodes(s, set)
	}
	m.sendCommits(s, k, set)
	switch {
	case mayHaveRun, a.late && r.sawLost && m.Rules.StaysLost:
		a.intent = toReportLost
		return "it is lost, sends commits"
	case a.late && !m.CatchUp:
		a.intent = toReportMissed
		return "it was missed, sends commits"
	}
	return "it has not run, sends commits"
}

// A reading is what an attempt learns from the nodes that granted its claim.
type reading struct {
	ended     bool
	sawLost   bool  // a replica tried to commit the tick as lost
	wasLost   bool  // and may have succeeded
	free      bool  // the tick cannot have run
	mayBeLost bool  // it may have run, on a replica that would have stored a result
	sawRetry  bool  // a replica tried to retry it
	runs      uint8 // how many runs there may have been, if any
}

func (m *model) read(s *State, k int, set bitset.Set) (r reading) {
	var records, lost [maxAttempts + 1]int
	unread := 0
	for i := range s.nodes {
		n := &s.nodes[i]
		if !set.Has(i) {
			unread++
			continue
		}
		r.ended, r.sawLost = r.ended || n.ended, r.sawLost || n.lost != 0
		if n.wiped {
			unread++
			continue
		}
		records[m.effectiveOwner(s, k, n.record)]++
		lost[m.effectiveOwner(s, k, n.lost)]++
	}
	r.runs, r.sawRetry = m.countRuns(s, k, set)
	r.free, r.mayBeLost = unread < quorum, unread < quorum
	for by := 1; by <= m.attempts; by++ {
		if lost[by] > 0 && (lost[by]+unread >= quorum || !m.Rules.PerOwner) {
			r.wasLost = true
		}
		if records[by] > 0 && records[by]+unread >= quorum {
			r.free = false
			old := m.isOld(by-1) && m.Rules.SkipOldVersion
			r.mayBeLost = r.mayBeLost && !old && s.attempts[by-1].intent == toRun
		}
	}
	return r
}

// effectiveOwner returns the attempt that attempt k attributes a record to. It returns 0 if k's own
// replica wrote the record and did not act on it.
func (m *model) effectiveOwner(s *State, k int, by attemptID) attemptID {
	if by == 0 || (m.Rules.OwnAttempts && m.knowsIdle(s, m.replica(k), by)) {
		return 0
	}
	return by
}

// knowsIdle reports whether a replica knows that attempt by neither started nor reported the tick.
func (m *model) knowsIdle(s *State, replica int, by attemptID) bool {
	a := s.attempts[by-1]
	return m.replica(int(by)-1) == replica && a.phase == over && !a.acted
}

// leave ends attempt k and releases its locks.
func (m *model) leave(s *State, k int) {
	s.attempts[k].phase = over
	s.claims.Remove(k)
	if s.lock == idOf(k) {
		s.lock = 0
	}
}

func lateSuffix(late bool) string {
	if late {
		return " late"
	}
	return ""
}

// nodeSetText formats a set of nodes lazily, only when a trace needs it.
type nodeSetText bitset.Set

func (set nodeSetText) String() (text string) {
	for i := range nodes {
		if bitset.Set(set).Has(i) {
			text += string(rune('1' + i))
		}
	}
	return text
}

// sendCommits sends attempt k's commits to the nodes that granted its claim.
func (m *model) sendCommits(s *State, k int, set bitset.Set) {
	s.attempts[k].phase = committing
	for i := range s.nodes {
		if set.Has(i) {
			s.nodes[i].commits.Add(k)
		}
	}
}

// finishCommit adds the outcome of attempt k's commits.
func (m *model) finishCommit(s State, k int, steps *search.Steps[State]) {
	accepted := s.count(func(n *node) bool { return n.accepted.Has(k) })
	inFlight := s.count(func(n *node) bool { return n.commits.Has(k) })
	valid := s.claims.Has(k)
	if accepted >= quorum && valid {
		t := s
		if t.attempts[k].intent == toRun {
			t.attempts[k].phase = committed
			if m.Waits && m.Rules.LockFirst {
				t.attempts[k].phase = locked
			}
			if t.attempts[k].earlier > 0 && t.lock != 0 && t.attempts[t.lock-1].phase == running {
				t.violation = usedUp
			}
			steps.Add(t, "%s has committed", m.names[k])
		} else {
			m.report(&t, k)
			steps.Add(t, "%s has committed, and REPORTS the tick", m.names[k])
		}
	}
	if !valid || (accepted < quorum && inFlight == 0) {
		m.leave(&s, k)
		steps.Add(s, "%s could not commit", m.names[k])
	}
}

func (m *model) report(s *State, k int) {
	isLost := s.attempts[k].intent == toReportLost
	switch {
	case s.reported:
		s.violation = reportedTwice
	case !isLost && s.ran:
		s.violation = missedThoughRun
	case isLost && s.done && m.Runs == 0: // with retries, the run may finish after losing its lock
		s.violation = lostThoughEnded
	case isLost && s.lock != 0 && s.attempts[s.lock-1].phase == running:
		s.violation = lostDuringRun
	case isLost && s.committedInVain:
		s.violation = lostThoughWaiting
	}
	s.reported, s.attempts[k].acted = true, true
	m.leave(s, k)
}

// takeRunLock adds the step after a commit: the replica takes the run lock, or skips the tick
// because another run is active.
func (m *model) takeRunLock(s State, k int, steps *search.Steps[State]) {
	switch {
	case s.previousRuns:
		s.committedInVain = true
		m.leave(&s, k)
		steps.Add(s, "%s finds the previous run in progress, and lets the tick wait", m.names[k])
	case s.lock == 0:
		s.lock, s.attempts[k].phase = idOf(k), locked
		steps.Add(s, "%s takes the run lock", m.names[k])
	case s.claims.Has(k):
		m.leave(&s, k)
		steps.Add(s, "%s finds the run lock held, and skips the tick", m.names[k])
	default:
		m.leave(&s, k)
		steps.Add(s, "%s finds the run lock held, and its claim is over", m.names[k])
	}
}

// startRun adds the start of the run, or the reason why it does not start.
func (m *model) startRun(s State, k int, steps *search.Steps[State]) {
	a := &s.attempts[k]
	overtaken := !s.claims.Has(k) && a.token != s.token
	switch {
	case s.lock != idOf(k) && m.Rules.StartWithLock:
		m.leave(&s, k)
		steps.Add(s, "%s sees that its run lock has expired", m.names[k])
		return
	case overtaken && m.Rules.StartInOrder:
		m.leave(&s, k)
		steps.Add(s, "%s sees that there was a later claim", m.names[k])
		return
	case m.Runs > 0:
		s.violation, s.last = m.checkRetryStart(&s, k), idOf(k)
	case s.ran:
		s.violation = runsTwice
	case s.reported:
		s.violation = runsThoughReported
	case s.nextRan:
		s.violation = afterNextTick
	}
	s.ran, a.acted, a.phase = true, true, running
	s.claims.Remove(k)
	steps.Add(s, "%s STARTS the tick", m.names[k])
}

// endRun adds the end of the run. The replica sends the result to all nodes and then releases the
// run lock.
func (m *model) endRun(s State, k int, steps *search.Steps[State]) {
	if s.lock != idOf(k) {
		t := s
		m.leave(&t, k)
		steps.Add(t, "%s sees that its run lock has expired, and stops its run", m.names[k])
		if m.Runs == 0 || m.isOld(k) { // with retries, the run may still finish its work
			return
		}
	}
	if m.isOld(k) {
		s.done = true
		m.leave(&s, k)
		steps.Add(s, "%s's run ENDS without a result write", m.names[k])
		return
	}
	s.attempts[k].phase = writingResult
	for i := range s.nodes {
		s.nodes[i].results.Add(k)
	}
	if !m.Rules.ResultBeforeRelease {
		s.done = true
		m.leave(&s, k)
	}
	steps.Add(s, "%s's run ENDS, it sends result writes", m.names[k])
}
