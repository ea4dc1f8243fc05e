package fencing

import (
	"cmp"

	"github.com/quorumlock/quorumlock/integration/model/bitset"
)

// State is a snapshot of the modeled system.
type State struct {
	now       uint8 // the true time
	nodes     [nodes]node
	attempts  [maxAttempts]attempt
	valid     bitset.Set // attempts whose validity has not ended
	highest   uint8      // the highest token issued so far
	violation violation

	duplicates, restarts, lapses, forgets, admits uint8 // the remaining fault budget
}

// node holds a node's data, the messages in flight to it, and the replies that clients have
// counted.
type node struct {
	owner   uint8 // the attempt that owns the key, from 1; 0 if the lock is free
	counter uint8

	quarantined bool       // restarted and not voting yet
	since       uint8      // when the quarantine started
	floor       uint8      // the smallest counter after a new grant
	lostGrants  bitset.Set // during quarantine: attempts whose grants it may have lost

	acquire, raise bitset.Set // attempts with such a message in flight
	votes          bitset.Set // attempts that have this node's vote
	agrees         bitset.Set // attempts for which it returned the largest number so far
	raised         bitset.Set // attempts for which it has raised the counter
}

type phase uint8

const (
	idle phase = iota
	asking
	raising
	holding
	over
)

type attempt struct {
	phase     phase
	startedAt uint8 // cleared once the attempt holds the lock
	proposal  uint8
	number    uint8 // asking: the largest reply; raising: the target; holding: the token
}

// violation is what went wrong in the step that led to a state.
type violation uint8

const (
	noViolation violation = iota
	tokenDoesNotGrow
	twoHolders
)

type model struct{ Config }

// Initial returns the state in which no client has asked yet.
func (m *model) Initial() []State {
	return []State{{
		now:        m.FirstTime,
		duplicates: m.Duplicates,
		restarts:   m.Restarts,
		lapses:     m.Lapses,
		forgets:    m.Forgets,
		admits:     m.Admits,
	}}
}

// Violation reports a token that is not larger than all earlier tokens, or two valid holders.
func (m *model) Violation(s State) string {
	switch s.violation {
	case tokenDoesNotGrow:
		return "a token does not grow"
	case twoHolders:
		return "two valid holders"
	}
	return ""
}

// Settle ends rounds that have lasted for MaxTTL, and clears data that no longer matters.
func (m *model) Settle(s *State) {
	for k := range m.Attempts {
		a := &s.attempts[k]
		pending := a.phase == asking || a.phase == raising
		if pending && s.now >= a.startedAt+m.MaxTTL {
			s.valid.Remove(k)
		}
		if a.phase != idle && !s.valid.Has(k) {
			*a = attempt{phase: over, proposal: a.proposal}
		}
		if a.phase == holding {
			a.startedAt = 0
			if !m.Repairs {
				a.number = 0 // the token is never sent again
			}
		}
		s.clearUnused(k)
	}
	for i := range s.nodes {
		n := &s.nodes[i]
		if n.counter >= n.floor && s.forgets == 0 {
			n.floor = 0
		}
	}
}

// clearUnused clears the replies that attempt k no longer waits for, and its raises if the attempt
// has ended. It also clears the proposal if no acquire that carries it is in flight.
func (s *State) clearUnused(k int) {
	a := &s.attempts[k]
	inFlight := false
	for i := range s.nodes {
		n := &s.nodes[i]
		if a.phase != asking {
			n.votes.Remove(k)
			n.agrees.Remove(k)
		}
		if a.phase != raising {
			n.raised.Remove(k)
		}
		if a.phase == over {
			// The raise could still increase a counter, but that cannot make a token too small.
			n.raise.Remove(k)
		}
		inFlight = inFlight || n.acquire.Has(k)
	}
	if !inFlight {
		a.proposal = 0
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

func (n *node) less(o *node) bool {
	return cmp.Or(
		cmp.Compare(n.owner, o.owner),
		cmp.Compare(n.counter, o.counter),
		cmp.Compare(n.acquire, o.acquire),
		cmp.Compare(n.raise, o.raise),
		cmp.Compare(n.votes, o.votes),
		cmp.Compare(n.agrees, o.agrees),
		cmp.Compare(n.raised, o.raised),
		cmp.Compare(n.floor, o.floor),
		cmp.Compare(n.since, o.since), // 0 unless quarantined
		cmp.Compare(n.lostGrants, o.lostGrants),
	) < 0
}

// keys returns how many nodes have attempt k's key.
func (s *State) keys(k int) int {
	n := 0
	for i := range s.nodes {
		if s.nodes[i].owner == owner(k) {
			n++
		}
	}
	return n
}

// owner returns the value that identifies attempt k on a node.
func owner(k int) uint8 { return uint8(k + 1) }

// name returns the letter of an attempt's client.
func name(k int) rune { return 'A' + rune(k) }
