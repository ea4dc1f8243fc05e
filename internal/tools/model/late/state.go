package late

import (
	"cmp"
	"strings"

	"github.com/quorumlock/quorumlock/internal/tools/model/bitset"
)

// State is one moment of a run. Attempts are numbered from 0.
type State struct {
	nodes    [nodes]node
	attempts [maxAttempts]attempt
	claims   bitset.Set // attempts whose claim is valid
	dead     bitset.Set // replicas that crashed
	isLate   bool       // the time of the tick is over
	lock     mark       // who has the run lock; 0: nobody
	token    uint8      // the newest fencing token

	ran   bool // somebody has started the tick
	done  bool // its run has come to its end, and the run lock was freed for that
	told  bool // somebody has told that it was missed or lost
	fault fault
	last  mark // who started it last; only with Runs

	crashes, freezes, restarts uint8 // what may still happen
}

// node is a node's memory, and the messages on their way to it.
type node struct {
	owner  mark       // of the claim key; 0: the claim lock is free
	mark   mark       // of the tick
	lost   mark       // who closed the tick as lost
	again  mark       // who runs it again
	ended  bool       // the end of its run is on record
	waits  bool       // gives no vote, for its memory is new
	forgot bitset.Set // claims it may have granted before, while it waits
	blank  bool       // it may have forgotten the tick, and says so
	behind bool       // its clock does not show the tick yet

	commits bitset.Set // attempts with a commit under way
	notes   bitset.Set // attempts with a note of their end under way
	took    bitset.Set // attempts that know that it took their commit
}

// mark is an attempt's name on a node: its number and one.
type mark uint8

// of returns attempt k's mark.
func of(k int) mark { return mark(k + 1) }

// aim is what an attempt wants to do with the tick once it has committed.
type aim uint8

const (
	toRun aim = iota
	toTellMissed
	toTellLost
)

type phase uint8

const (
	idle      phase = iota
	looked          // saw the run lock free, and has no claim yet; only without ClaimThenLook
	commits         // its commits are under way
	committed       // wants the run lock
	locked          // is about to start
	running
	reporting // its run has ended, and its notes are under way
	over
)

type attempt struct {
	phase phase
	aim   aim
	late  bool
	acted bool  // started the tick, or told it
	token uint8 // the fencing token of its claim

	// Only with Runs:
	earlier   uint8 // how many runs it counts before its own
	confirmed uint8 // how many nodes have confirmed its end
}

// model is a check under way.
type model struct {
	Config
	attempts int
	names    [maxAttempts]string
}

func newModel(c Config) *model {
	m := &model{Config: c, attempts: len(c.Attempts)}
	var count [maxAttempts]int
	for k := range m.attempts {
		r := m.replica(k)
		count[r]++
		m.names[k] = c.Attempts[k:k+1] + strings.Repeat("'", count[r]-1)
	}
	return m
}

// replica returns the replica whose attempt k is.
func (m *model) replica(k int) int { return int(m.Attempts[k] - 'A') }

func (m *model) isPatient(k int) bool { return m.Attempts[k:k+1] == m.Patient }
func (m *model) isOld(k int) bool     { return m.Attempts[k:k+1] == m.Old }

// Initial returns the state in which nobody has claimed anything.
func (m *model) Initial() []State {
	s := State{isLate: m.Late, crashes: m.Crashes, freezes: m.Freezes, restarts: m.Restarts}
	s.nodes[0].behind = m.Behind
	return []State{s}
}

// Settle forgets what nobody waits for any more, and frees the claim keys that no commit can use: a
// claim may leave out any node, so they need not stay.
func (m *model) Settle(s *State) {
	for k := range m.attempts {
		a := &s.attempts[k]
		if s.dead.Has(m.replica(k)) && a.phase != idle && s.lock != of(k) {
			a.phase = over
		}
		for i := range s.nodes {
			n := &s.nodes[i]
			if n.owner != of(k) {
				n.commits.Remove(k)
			}
			if a.phase != commits {
				n.took.Remove(k)
			}
			if n.owner == of(k) && !n.commits.Has(k) && !s.claims.Has(k) {
				n.owner = 0
			}
		}
	}
}

// Sort puts the nodes into an order of their contents.
func (m *model) Sort(s *State) {
	for i := range s.nodes {
		for j := i + 1; j < nodes; j++ {
			if s.nodes[j].compare(&s.nodes[i]) < 0 {
				s.nodes[i], s.nodes[j] = s.nodes[j], s.nodes[i]
			}
		}
	}
}

func (n *node) compare(o *node) int {
	return cmp.Or(
		cmp.Compare(n.owner, o.owner),
		cmp.Compare(n.mark, o.mark),
		cmp.Compare(n.lost, o.lost),
		cmp.Compare(n.again, o.again),
		cmp.Compare(n.commits, o.commits),
		cmp.Compare(n.notes, o.notes),
		cmp.Compare(n.took, o.took),
		cmp.Compare(n.forgot, o.forgot),
		cmp.Compare(n.flags(), o.flags()),
	)
}

// flags are all that a node says with yes or no, as one number.
func (n *node) flags() (sum int) {
	for i, is := range [...]bool{n.ended, n.waits, n.blank, n.behind} {
		if is {
			sum |= 1 << i
		}
	}
	return sum
}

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
