package replicas

import "github.com/quorumlock/quorumlock/integration/model/search"

// A tick is due at any one time, and may run at any later time, as with catch-up. Its record
// reaches no other server, which is the worst case.
type tick struct {
	due  uint8 // 0 until it is due
	runs uint8
}

// tickSteps adds the steps in which the tick becomes due, and runs on the voting primary p.
func (m *model) tickSteps(s State, p int, steps *search.Steps[State]) {
	v := &s.servers[p]
	completeSince := v.since
	if m.Rules.DoubtsTheOverlap && v.since != 0 && v.size > 0 {
		completeSince += lag
	}
	switch {
	case s.tick.due == 0: // a tick that was due earlier is known to fewer servers
		s.tick.due = s.now
		steps.Add(s, "the tick is due")
	case !v.hasTick && completeSince < s.tick.due:
		v.hasTick = true
		s.tick.runs++
		steps.Add(s, "server %d commits the tick", p+1)
	}
}

// misdirect adds the steps in which a pool sends the admission of primary p to the primary that it
// replaced. With StampsAdmissions there are none, because that server lacks p's stamp.
func (m *model) misdirect(s State, p int, steps *search.Steps[State]) {
	if m.Rules.StampsAdmissions {
		return
	}
	for i := range m.Servers {
		t := s
		old := &t.servers[i]
		if s.isPrimary(i) && old.epoch+1 == s.servers[p].epoch && old.size == 2 {
			old.size, old.admitted, old.since = 1, false, 0
			steps.Fault(t, "the admission of server %d REACHES server %d", p+1, i+1)
		}
	}
}
