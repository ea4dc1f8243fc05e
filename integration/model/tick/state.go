package tick

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/integration/model/bitset"
)

// State is a snapshot of the modeled system. Attempts are numbered from 0, and ticks from 1.
type State struct {
	nodes    [nodes]node
	attempts [maxAttempts]attempt
	claims   bitset.Set // attempts whose claim is valid
	dead     bitset.Set // replicas that crashed
	now      uint8      // the newest tick that is due
	token    uint8      // the newest fencing token

	runs [maxTicks + 1]uint8 // how often each tick has run

	crashes, restarts, down, losses uint8 // the remaining fault budget
}

// node holds a node's data, the commits in flight to it, and its replies to each attempt.
type node struct {
	owner       attemptID // of the claim key; 0: the claim lock is free
	records     [maxTicks + 1]attemptID
	quarantined bool       // restarted and not voting yet
	lostGrants  bitset.Set // during quarantine: claims whose grants it may have lost
	lostUpTo    uint8      // it may have lost the records of ticks up to this one
	isDown      bool

	commits   bitset.Set // attempts with a commit in flight
	committed bitset.Set // attempts that know that it accepted their commit
	rejected  bitset.Set // attempts whose commit it refused or did not answer in time
	answers   [maxAttempts]answer
}

// An attemptID identifies an attempt on a node: the attempt's number plus one.
type attemptID uint8

// answer is a node's reply to an attempt's claim.
type answer struct {
	kind   kind
	record attemptID // the node's record of the claimed tick
}

// hidden stands for a record that a newer tick's record has replaced.
const hidden attemptID = maxAttempts + 1

type kind uint8

const (
	notAsked kind = iota
	asked         // the acquire is in flight
	noReply       // no answer will come
	refused
	granted
	grantedUnread // granted by a node whose dataset is newer than the tick
)

type phase uint8

const (
	idle phase = iota
	claiming
	committing
	ran
	over
)

type attempt struct {
	phase phase
	tick  uint8
	token uint8 // the claim's fencing token, once won; orders its commits
}

// model implements search.Model for one Config.
type model struct {
	Config
	attempts  int
	replicas  int
	symmetric bool // all replicas have the same number of attempts
	names     [maxAttempts]string
}

func newModel(c Config) *model {
	m := &model{Config: c, attempts: len(c.Attempts)}
	var count [maxAttempts]int
	for k := range m.attempts {
		r := m.replica(k)
		count[r]++
		m.replicas = r + 1
		m.names[k] = c.Attempts[k:k+1] + strings.Repeat("'", count[r]-1)
	}
	m.symmetric = slices.Max(count[:m.replicas]) == slices.Min(count[:m.replicas])
	return m
}

// replica returns the replica that makes attempt k.
func (m *model) replica(k int) int { return int(m.Attempts[k] - 'A') }

// follows reports whether attempt k is not the first of its replica.
func (m *model) follows(k int) bool { return k > 0 && m.replica(k-1) == m.replica(k) }

// Initial returns the state in which no replica has claimed anything.
func (m *model) Initial() []State {
	s := State{
		now:      1,
		crashes:  m.Crashes,
		restarts: m.Restarts,
		down:     m.Down,
		losses:   m.Losses,
	}
	return []State{s}
}

// Settle clears the replies that no replica waits for any more.
func (m *model) Settle(s *State) {
	for k := range m.attempts {
		a := s.attempts[k]
		if a.phase == idle {
			continue
		}
		done := a.phase >= ran || s.dead.Has(m.replica(k))
		for i := range s.nodes {
			n := &s.nodes[i]
			switch {
			case done:
				n.answers[k] = answer{}
				n.committed.Remove(k)
				n.rejected.Remove(k)
			case a.phase != claiming && n.answers[k].kind != asked:
				n.answers[k] = answer{}
			case a.phase != claiming && !m.LateGrants:
				n.answers[k] = answer{}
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

func (n *node) less(o *node) bool {
	if c := cmp.Or(
		cmp.Compare(n.owner, o.owner),
		cmp.Compare(n.records[1], o.records[1]),
		cmp.Compare(n.records[2], o.records[2]),
		cmp.Compare(n.commits, o.commits),
		cmp.Compare(n.committed, o.committed),
		cmp.Compare(n.rejected, o.rejected),
		cmp.Compare(n.lostUpTo, o.lostUpTo),
		cmp.Compare(n.lostGrants, o.lostGrants),
		cmp.Compare(toInt(n.quarantined), toInt(o.quarantined)),
		cmp.Compare(toInt(n.isDown), toInt(o.isDown)),
	); c != 0 {
		return c < 0
	}
	for k := range n.answers {
		a, b := n.answers[k], o.answers[k]
		if a != b {
			return a.kind < b.kind || (a.kind == b.kind && a.record < b.record)
		}
	}
	return false
}

func toInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// idOf returns the ID of attempt k.
func idOf(k int) attemptID { return attemptID(k + 1) }

// count returns how many nodes satisfy is.
func (s *State) count(is func(*node) bool) int {
	c := 0
	for i := range s.nodes {
		if is(&s.nodes[i]) {
			c++
		}
	}
	return c
}
