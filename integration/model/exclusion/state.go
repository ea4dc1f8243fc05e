package exclusion

import (
	"cmp"

	"github.com/quorumlock/quorumlock/integration/model/bitset"
)

// State is a snapshot of the modeled system.
type State struct {
	now      uint8
	nodes    [nodes]node
	attempts [maxAttempts]attempt

	// The remaining fault budget.
	duplicates, restarts, snapshots uint8
}

// node holds a node's data, the messages in flight to it, and the replies that clients have
// counted. Keeping them together lets Sort swap whole nodes, which are interchangeable.
type node struct {
	owner         token // of the key; 0 if the lock is free
	until         uint8 // when the key expires
	quarantineEnd uint8 // the end of the quarantine; 0 if the node votes

	saved      bool // a snapshot exists, with the key below
	savedOwner token
	savedUntil uint8

	acquire, extend, repair, release bitset.Set // attempts with such a message in flight

	voteFor     bitset.Set // attempts that have counted this node's vote
	extendedFor bitset.Set // attempts that have counted it for their current extend
}

// token is an owner token, as a number from 1.
type token uint8

type phase uint8

const (
	idle phase = iota
	asking
	holding
	over
)

type attempt struct {
	phase       phase
	startedAt   uint8 // of the round, while asking
	validUntil  uint8 // while holding
	extending   bool
	extendSince uint8 // when the current extend was sent
	extends     uint8 // how many extends were started
}

// model implements search.Model for one Config.
type model struct {
	Config
	attempts int
	names    [maxAttempts]string
}

func newModel(c Config) *model {
	m := &model{Config: c, attempts: len(c.Attempts)}
	for k := range m.attempts {
		m.names[k] = c.Attempts[k : k+1]
		if k > 0 && c.Attempts[k] == c.Attempts[k-1] {
			m.names[k] = m.names[k-1] + "'"
		}
	}
	return m
}

// Initial returns the state in which no client has asked yet, or the states with a holder.
func (m *model) Initial() []State {
	s := State{duplicates: m.Duplicates, restarts: m.Restarts, snapshots: m.Snapshots}
	if !m.HoldsAtStart {
		return []State{s}
	}
	s.attempts[0] = attempt{phase: holding, validUntil: m.TTL}
	var initial []State
	for n := quorum; n <= nodes; n++ {
		t := s
		for i := range n {
			t.nodes[i].owner, t.nodes[i].until = m.token(0), m.TTL
		}
		initial = append(initial, t)
	}
	return initial
}

// Violation reports two valid holders.
func (m *model) Violation(s State) string {
	holders := 0
	for _, a := range s.attempts {
		if a.phase == holding && s.now < a.validUntil {
			holders++
		}
	}
	if holders > 1 {
		return "two valid holders"
	}
	return ""
}

// token returns the owner token of an attempt.
func (m *model) token(k int) token { return token(k) + 1 }

// Settle expires rounds, validities and keys, and clears replies that no client counts any more.
func (m *model) Settle(s *State) {
	for k := range m.attempts {
		a := &s.attempts[k]
		if a.phase == holding && s.now >= a.validUntil {
			a.phase = over
		}
		if a.phase == asking && s.now >= a.startedAt+m.RoundBound {
			*s = s.ended(k)
		}
		if a.phase == over {
			*a = attempt{phase: over}
		}
	}
	for i := range s.nodes {
		s.nodes[i].expire(s.now)
		for k := range m.attempts {
			if s.attempts[k].phase != asking {
				s.nodes[i].voteFor.Remove(k)
			}
			if !s.attempts[k].extending {
				s.nodes[i].extendedFor.Remove(k)
			}
		}
	}
}

// Sort orders the nodes by their contents.
func (m *model) Sort(s *State) {
	for i := range s.nodes {
		for j := i + 1; j < nodes; j++ {
			if s.nodes[j].less(&s.nodes[i]) {
				s.nodes[i], s.nodes[j] = s.nodes[j], s.nodes[i]
			}
		}
	}
}

// ended returns s with attempt k over and its releases sent.
func (s State) ended(k int) State {
	s.attempts[k] = attempt{phase: over}
	for i := range s.nodes {
		s.nodes[i].release.Add(k)
	}
	return s
}

func (n *node) expire(now uint8) {
	if now >= n.until {
		n.owner, n.until = 0, 0
	}
	if now >= n.savedUntil {
		n.savedOwner, n.savedUntil = 0, 0
	}
	if now >= n.quarantineEnd {
		n.quarantineEnd = 0
	}
}

func (n *node) less(o *node) bool {
	return cmp.Or(
		cmp.Compare(n.owner, o.owner),
		cmp.Compare(n.until, o.until),
		cmp.Compare(n.quarantineEnd, o.quarantineEnd),
		cmp.Compare(n.savedOwner, o.savedOwner),
		cmp.Compare(n.savedUntil, o.savedUntil),
		compareBool(n.saved, o.saved),
		cmp.Compare(n.acquire, o.acquire),
		cmp.Compare(n.extend, o.extend),
		cmp.Compare(n.repair, o.repair),
		cmp.Compare(n.release, o.release),
		cmp.Compare(n.voteFor, o.voteFor),
		cmp.Compare(n.extendedFor, o.extendedFor),
	) < 0
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
