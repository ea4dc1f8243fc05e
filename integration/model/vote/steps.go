package vote

import (
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	for k := range m.attempts {
		m.start(s, k, steps)
		if s.crashes > 0 && s.attempts[k].phase == asking {
			t := s
			t.crashes--
			t.attempts[k].phase = crashed
			steps.Fault(t, "%s CRASHES", m.names[k])
		}
		for i := range m.Nodes {
			m.nodeSteps(s, k, i, steps)
		}
		if s.attempts[k].phase == asking {
			m.decide(s, k, steps)
		}
	}
}

// start adds the start of an attempt: a contender's first attempt or its retry.
func (m *model) start(s State, k int, steps *search.Steps[State]) {
	a := &s.attempts[k]
	switch {
	case k >= m.Contenders:
		if a.phase != idle || !m.mayRetry(s, k-m.Contenders) {
			return
		}
	case a.phase == yielded && m.Retry && !m.Rules.FreshToken:
		if a.retried || !m.mayRetry(s, k) {
			return
		}
		a.retried = true
	case a.phase != idle:
		return
	}
	a.phase = asking
	for i := range m.Nodes {
		s.nodes[i].answers[k] = asked
	}
	steps.Add(s, "%s asks", m.names[k])
}

// mayRetry reports whether attempt k has yielded, none of its messages is in flight, and no
// contender holds a majority.
func (m *model) mayRetry(s State, k int) bool {
	if s.attempts[k].phase != yielded {
		return false
	}
	var held [maxAttempts + 1]int
	for i := range m.Nodes {
		n := &s.nodes[i]
		if n.release.Has(k) || n.late.Has(k) {
			return false
		}
		held[n.holder]++
	}
	for _, n := range held[1:] {
		if n >= m.majority {
			return false
		}
	}
	return true
}

// decide adds attempt k's reaction to its replies. The attempt wins as soon as it can. For any
// other decision it waits until every node has replied or timed out.
func (m *model) decide(s State, k int, steps *search.Steps[State]) {
	var held [maxAttempts + 1]int // nodes per holder, as far as attempt k knows
	pending, timedOut := 0, 0
	for i := range m.Nodes {
		switch a := s.nodes[i].answers[k]; a {
		case asked:
			pending++
		case noReply:
			timedOut++
		default:
			held[a.holder()]++
		}
	}
	if held[holderOf(k)] >= m.majority {
		s.attempts[k].phase = won
		steps.Add(s, "%s WINS", m.names[k])
		return
	}
	if pending > 0 {
		return
	}
	switch best := m.best(held, k); {
	case m.otherHasMajority(held, k):
		m.leave(s, k, gaveUp, steps, "sees another contender's majority and gives up")
	case best == holderOf(k) && timedOut == m.Nodes:
		m.leave(s, k, gaveUp, steps, "gets no reply and gives up")
	case best == holderOf(k) || s.attempts[k].stays:
		s.attempts[k].stays = !m.Rules.Reevaluate
		m.askAgain(s, k, func(a answer) bool { return a.holder() != holderOf(k) }, steps)
	case m.Rules.RetryTimeouts && timedOut > 0 && !s.attempts[k].askedOnce:
		s.attempts[k].askedOnce = true
		m.askAgain(s, k, func(a answer) bool { return a == noReply }, steps)
	default:
		m.leave(s, k, yielded, steps, "yields")
	}
}

// best returns the contender that should stay, in attempt k's view: the one with the most nodes, or
// in a tie the one with the smallest token. It returns 0 if none should stay.
func (m *model) best(held [maxAttempts + 1]int, k int) holder {
	if !m.Rules.LeaderStays {
		return 0
	}
	best, tie := holderOf(k), false
	for h := holderOf(0); h <= holderOf(m.attempts-1); h++ {
		if h == holderOf(k) {
			continue
		}
		tie = tie || held[h] == held[holderOf(k)]
		if held[h] > held[best] || (held[h] == held[best] && h < best) {
			best = h
		}
	}
	if tie && !m.Rules.BreakTies && held[best] == held[holderOf(k)] {
		return 0
	}
	return best
}

// otherHasMajority reports whether attempt k sees another token on a majority of the nodes.
func (m *model) otherHasMajority(held [maxAttempts + 1]int, k int) bool {
	for h := holderOf(0); h <= holderOf(m.attempts-1); h++ {
		if h != holderOf(k) && held[h] >= m.majority {
			return true
		}
	}
	return false
}

func (m *model) askAgain(s State, k int, again func(answer) bool, steps *search.Steps[State]) {
	for i := range m.Nodes {
		if a := &s.nodes[i].answers[k]; again(*a) {
			*a = asked
		}
	}
	steps.Add(s, "%s asks again", m.names[k])
}

// leave ends an attempt and sends its releases.
func (m *model) leave(s State, k int, as phase, steps *search.Steps[State], how string) {
	s.attempts[k].phase = as
	for i := range m.Nodes {
		if !s.nodes[i].dead {
			s.nodes[i].release.Add(k)
		}
	}
	steps.Add(s, "%s %s", m.names[k], how)
}

// nodeSteps adds the arrival of each message that is in flight from attempt k to node i.
func (m *model) nodeSteps(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	a := s.attempts[k].phase
	if n.late.Has(k) && (a != asking || n.answers[k] == noReply) {
		m.lateAcquire(s, k, i, steps)
	}
	if n.release.Has(k) {
		t := s
		t.nodes[i].release.Remove(k)
		if n.holder == holderOf(k) {
			t.nodes[i].holder = 0
		}
		steps.Add(t, "node %d releases %s", i+1, m.names[k])
	}
	if a == asking && n.answers[k] == asked {
		m.handleAcquire(s, k, i, steps)
	}
}

// handleAcquire adds node i's reply, or a timeout.
func (m *model) handleAcquire(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	if n.dead || n.cutOff.Has(k) {
		n.answers[k] = noReply
		steps.Add(s, "%s gets no reply from node %d", m.names[k], i+1)
		return
	}
	if s.losses > 0 {
		t := s
		t.losses--
		t.nodes[i].answers[k] = noReply
		t.nodes[i].late.Add(k)
		steps.Fault(t, "%s's acquire to node %d is late", m.names[k], i+1)
	}
	if n.holder == 0 {
		n.holder = holderOf(k)
	}
	if s.losses > 0 {
		t := s
		t.losses--
		t.nodes[i].answers[k] = noReply
		steps.Fault(t, "node %d answers %s: held by %s, but the reply is lost",
			i+1, m.names[k], m.names[n.holder-1])
	}
	n.answers[k] = heldBy + answer(n.holder)
	steps.Add(s, "node %d answers %s: held by %s", i+1, m.names[k], m.names[n.holder-1])
}

// lateAcquire adds the arrival of an acquire that timed out. If it takes the key and the attempt
// has yielded or given up, the contender releases the key again.
func (m *model) lateAcquire(s State, k, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	n.late.Remove(k)
	if n.holder == 0 {
		n.holder = holderOf(k)
		switch s.attempts[k].phase {
		case yielded, gaveUp:
			n.release.Add(k)
		}
	}
	steps.Add(s, "%s's late acquire reaches node %d", m.names[k], i+1)
}
