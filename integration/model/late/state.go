package late

import (
	"cmp"
	"strings"

	"github.com/quorumlock/quorumlock/integration/model/bitset"
)

// State is a snapshot of the modeled system. Attempts are numbered from 0.
type State struct {
	nodes    [nodes]node
	attempts [maxAttempts]attempt
	claims   bitset.Set // attempts whose claim is valid
	dead     bitset.Set // replicas that crashed
	isLate   bool       // the tick's Grace is over
	lock     attemptID  // the holder of the run lock; 0 if it is free
	token    uint8      // the newest fencing token

	ran       bool // a replica has started the tick
	done      bool // the run has finished and released the run lock
	reported  bool // a replica has reported the tick as missed or lost
	violation violation
	last      attemptID // the attempt that started it last; only with Runs

	// Only with Waits:
	previousRuns     bool // the run of an earlier tick holds the run lock
	nextDue, nextRan bool // the job's next tick is due, and has run
	committedInVain  bool // a replica committed the tick, and then met the previous run

	crashes, freezes, restarts uint8 // the remaining fault budget
}

// node holds a node's data and the messages in flight to it.
type node struct {
	owner       attemptID  // of the claim key; 0: the claim lock is free
	record      attemptID  // the attempt that committed the tick
	lost        attemptID  // the attempt that committed it as lost
	retry       attemptID  // the attempt that retries it
	ended       bool       // the run result is stored
	quarantined bool       // restarted and not voting yet
	lostGrants  bitset.Set // during quarantine: claims whose grants it may have lost
	wiped       bool       // it reports that it may have lost the tick's record
	behind      bool       // the tick is not due yet by its clock

	commits  bitset.Set // attempts with a commit in flight
	results  bitset.Set // attempts with a result write in flight
	accepted bitset.Set // attempts that know that it accepted their commit
}

// An attemptID identifies an attempt on a node: the attempt's number plus one.
type attemptID uint8

// idOf returns the ID of attempt k.
func idOf(k int) attemptID { return attemptID(k + 1) }

// intent is what an attempt will do with the tick once it has committed.
type intent uint8

const (
	toRun intent = iota
	toReportMissed
	toReportLost
)

type phase uint8

const (
	idle       phase = iota
	checked          // saw the run lock free before its claim; only without CheckAfterClaim
	locking          // wants the run lock before its commit; only with Waits
	committing       // its commits are in flight
	committed        // wants the run lock
	locked           // is about to start
	running
	writingResult // its run has finished, and its result writes are in flight
	over
)

type attempt struct {
	phase  phase
	intent intent
	late   bool
	acted  bool  // started or reported the tick
	token  uint8 // the fencing token of its claim

	// Only with Runs:
	earlier   uint8 // how many runs it counts before its own
	confirmed uint8 // how many nodes have confirmed its result
}

// model implements search.Model for one Config.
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

// replica returns the replica that makes attempt k.
func (m *model) replica(k int) int { return int(m.Attempts[k] - 'A') }

func (m *model) hasLongGrace(k int) bool { return m.Attempts[k:k+1] == m.LongGrace }
func (m *model) isOld(k int) bool        { return m.Attempts[k:k+1] == m.Old }

// Initial returns the state in which no replica has claimed anything.
func (m *model) Initial() []State {
	s := State{isLate: m.Late, crashes: m.Crashes, freezes: m.Freezes, restarts: m.Restarts}
	s.nodes[0].behind, s.previousRuns = m.Behind, m.Waits
	return []State{s}
}

// Settle clears what no replica waits for any more, and releases the claim keys that no commit can
// use. Those keys need not remain, because a claim may skip any node anyway.
func (m *model) Settle(s *State) {
	for k := range m.attempts {
		a := &s.attempts[k]
		if s.dead.Has(m.replica(k)) && a.phase != idle && s.lock != idOf(k) {
			a.phase = over
		}
		for i := range s.nodes {
			n := &s.nodes[i]
			if n.owner != idOf(k) {
				n.commits.Remove(k)
			}
			if a.phase != committing {
				n.accepted.Remove(k)
			}
			if n.owner == idOf(k) && !n.commits.Has(k) && !s.claims.Has(k) {
				n.owner = 0
			}
		}
	}
}

// Sort orders the nodes by their contents.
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
		cmp.Compare(n.record, o.record),
		cmp.Compare(n.lost, o.lost),
		cmp.Compare(n.retry, o.retry),
		cmp.Compare(n.commits, o.commits),
		cmp.Compare(n.results, o.results),
		cmp.Compare(n.accepted, o.accepted),
		cmp.Compare(n.lostGrants, o.lostGrants),
		cmp.Compare(n.flags(), o.flags()),
	)
}

// flags packs the node's boolean fields into one number.
func (n *node) flags() (sum int) {
	for i, is := range [...]bool{n.ended, n.quarantined, n.wiped, n.behind} {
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
