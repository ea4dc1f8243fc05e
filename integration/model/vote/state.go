package vote

import (
	"cmp"

	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// State is a snapshot of the modeled system. Attempts are numbered in the order of their tokens.
// With fresh tokens, all second attempts come after all first attempts.
type State struct {
	nodes    [maxNodes]node
	attempts [maxAttempts]attempt

	losses, crashes uint8 // the remaining fault budget
}

// node holds a node's data, the messages in flight to it, and its replies to each attempt.
type node struct {
	holder  holder
	answers [maxAttempts]answer
	late    bitset.Set // attempts with an acquire in flight that has timed out
	release bitset.Set
	dead    bool
	cutOff  bitset.Set // attempts that cannot reach it
}

// holder identifies the attempt whose key a node has: the attempt's number plus one, or 0 for none.
type holder uint8

// answer is a node's reply to an attempt. Values from heldBy on name the holder on that node.
type answer uint8

const (
	notAsked answer = iota
	asked           // the acquire is in flight
	noReply         // no answer came in time
	heldBy          // plus the holder, which may be the attempt itself
)

type phase uint8

const (
	idle phase = iota
	asking
	won
	yielded
	crashed
	gaveUp // the lock is held by a majority, or there is no quorum
)

type attempt struct {
	phase     phase
	askedOnce bool // it has retried the nodes that timed out
	stays     bool // it has stayed before; only without Reevaluate
	retried   bool // its token was used before; only without FreshToken
}

// model implements search.Model for one Config.
type model struct {
	Config
	attempts int
	majority int
	names    [maxAttempts]string
}

func newModel(c Config) *model {
	m := &model{Config: c, attempts: c.Contenders, majority: c.Nodes/2 + 1}
	if c.Retry && c.Rules.FreshToken {
		m.attempts *= 2
	}
	for k := range m.attempts {
		m.names[k] = string(rune('A' + k%c.Contenders))
		if k >= c.Contenders {
			m.names[k] += "'"
		}
	}
	return m
}

// Initial returns the state in which no contender has asked yet.
func (m *model) Initial() []State {
	s := State{losses: m.Losses, crashes: m.Crashes}
	for i := range m.Nodes {
		n := &s.nodes[i]
		n.dead = i < m.DeadNodes
		if m.Alone && i > 0 {
			n.cutOff.Add(0)
			if m.attempts > m.Contenders {
				n.cutOff.Add(m.Contenders) // its second attempt
			}
		}
	}
	return []State{s}
}

// Settle clears the replies to attempts that have stopped asking.
func (m *model) Settle(s *State) {
	for k := range m.attempts {
		a := &s.attempts[k]
		if a.phase == asking {
			continue
		}
		a.askedOnce, a.stays = false, false
		for i := range m.Nodes {
			s.nodes[i].answers[k] = notAsked
		}
	}
}

// Sort orders the nodes by their contents.
func (m *model) Sort(s *State) {
	for i := range m.Nodes {
		for j := i + 1; j < m.Nodes; j++ {
			if s.nodes[j].less(&s.nodes[i]) {
				s.nodes[i], s.nodes[j] = s.nodes[j], s.nodes[i]
			}
		}
	}
}

func (n *node) less(o *node) bool {
	if c := cmp.Compare(n.holder, o.holder); c != 0 {
		return c < 0
	}
	for k, a := range n.answers {
		if b := o.answers[k]; a != b {
			return a < b
		}
	}
	return cmp.Or(
		cmp.Compare(n.late, o.late),
		cmp.Compare(n.release, o.release),
		cmp.Compare(n.cutOff, o.cutOff),
		cmp.Compare(toInt(n.dead), toInt(o.dead)),
	) < 0
}

func toInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// holderOf returns attempt k as a holder.
func holderOf(k int) holder { return holder(k + 1) }

// holder returns the holder that the answer names, or 0.
func (a answer) holder() holder {
	if a < heldBy {
		return 0
	}
	return holder(a - heldBy)
}

// Violation reports two winners.
func (m *model) Violation(s State) string {
	if m.winners(s) > 1 {
		return "two winners"
	}
	return ""
}

// hasWinner is the goal.
func (m *model) hasWinner(s State) bool { return m.winners(s) > 0 }

func (m *model) winners(s State) int {
	n := 0
	for k := range m.attempts {
		if s.attempts[k].phase == won {
			n++
		}
	}
	return n
}

// anyAlive reports whether a contender is alive. Having no winner is acceptable only if all
// contenders died. A dead contender's retry never starts and does not count.
func (m *model) anyAlive(st search.Stuck[State]) bool {
	for k := range m.Contenders {
		if st.State.attempts[k].phase != crashed {
			return true
		}
	}
	return false
}
