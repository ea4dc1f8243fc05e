package request

import (
	"math/bits"

	"github.com/quorumlock/quorumlock/integration/model/bitset"
)

// State is a snapshot of the modeled system. Requests are numbered from 0.
type State struct {
	nodes    [nodes]node
	claims   [maxClaims + 1]claim // by token
	requests [maxRequests]request
	made     uint8      // how many requests were made
	newest   token      // only the newest claim can be valid
	accepted uint8      // how many nodes have accepted the newest claim's commit
	acted    bitset.Set // by token: claims that started the tick or reported it as missed
	ended    bool       // a majority has stored a run result
	restarts uint8      // the remaining fault budget

	violation violation
}

// A token is the fencing token of a claim, and identifies the claim. 0 stands for none.
type token uint8

// node holds a node's data and the commit in flight to it.
type node struct {
	record token // the claim that committed the tick
	result token // the claim that wrote the run result, a retry or the state lost
	ended  bool  // result is that of a finished run
	retry  token // the retry that is stored in result, also inside the state lost
	commit token // the claim that holds the claim lock here and has a commit in flight

	wiped   bool       // its dataset is newer than the tick
	newer   bitset.Set // requests that are older than its dataset, by its clock
	behind  bool       // its clock has not reached the time of the last request
	expired bool       // its clock has passed the first request's deadline
}

// intent is what a claim will do once it has committed.
type intent uint8

const (
	toRunFirst intent = iota // on time, or as a catch-up
	toRetry
	toReportMissed
	toReportLost
	toTrigger
	toRerun
)

func (i intent) String() string {
	return [...]string{"a first run", "a retry", "missed", "lost", "a manual run", "a rerun"}[i]
}

func (i intent) isRerun() bool   { return i == toRerun }
func (i intent) isRequest() bool { return i == toTrigger || i == toRerun }

type claim struct {
	intent  intent
	request uint8 // the request that it serves, if any
}

type request struct {
	replaces   token
	notStarted bool // the caller got the answer "not started"
	// blind means that a node lost its data, and possibly an earlier request's record, before this
	// request was made. Such a request may repeat the earlier request's run.
	blind bool
}

// majorities lists the sets of nodes that can grant a claim or answer a reader.
var majorities = [...]bitset.Set{0b011, 0b101, 0b110, 0b111}

// model implements search.Model for one Config.
type model struct{ Config }

// Initial returns the state in which the tick has no record or, with Failed, the states in which
// its first run has failed.
func (m *model) Initial() []State {
	s := State{restarts: m.Restarts}
	s.nodes[0].behind = m.Behind
	if !m.Failed {
		return []State{s}
	}
	s.newest, s.acted, s.ended = 1, bitset.Of(1), true
	var all []State
	for _, records := range majorities {
		for _, results := range majorities {
			t := s
			for i := range t.nodes {
				if records.Has(i) {
					t.nodes[i].record = 1
				}
				if results.Has(i) {
					t.nodes[i].result, t.nodes[i].ended = 1, true
				}
			}
			all = append(all, t)
		}
	}
	return all
}

// Settle notes that a majority has stored a run result, and clears a count that no longer matters.
func (m *model) Settle(s *State) {
	s.ended = s.ended || s.count(func(n *node) bool { return n.ended && !n.wiped }) >= quorum
	s.accepted = min(s.accepted, quorum)
	if s.acted.Has(int(s.newest)) || s.claims[s.newest].intent == toReportLost {
		s.accepted = 0
	}
}

// Sort orders the nodes by their contents.
func (m *model) Sort(s *State) {
	for i := range s.nodes {
		for j := i + 1; j < nodes; j++ {
			if s.nodes[j].key() < s.nodes[i].key() {
				s.nodes[i], s.nodes[j] = s.nodes[j], s.nodes[i]
			}
		}
	}
}

// key packs the node's fields into one number.
func (n *node) key() uint64 {
	key := uint64(n.record)<<40 | uint64(n.result)<<32 | uint64(n.retry)<<24 |
		uint64(n.commit)<<16 | uint64(n.newer)<<8
	for i, is := range [...]bool{n.ended, n.wiped, n.behind, n.expired} {
		if is {
			key |= 1 << i
		}
	}
	return key
}

// count returns how many nodes satisfy is.
func (s *State) count(is func(*node) bool) int { return size(s.where(is)) }

// where returns the nodes that satisfy is.
func (s *State) where(is func(*node) bool) (set bitset.Set) {
	for i := range s.nodes {
		if is(&s.nodes[i]) {
			set.Add(i)
		}
	}
	return set
}

// withRecord returns the nodes that have the record of claim k.
func (s *State) withRecord(k token) bitset.Set {
	return s.where(func(n *node) bool { return n.record == k })
}

// intact returns the nodes whose dataset is older than the tick.
func (s *State) intact() bitset.Set { return s.where(func(n *node) bool { return !n.wiped }) }

// olderThan returns the nodes whose dataset is older than request r.
func (s *State) olderThan(r uint8) bitset.Set {
	return s.where(func(n *node) bool { return !n.newer.Has(int(r)) })
}

func size(set bitset.Set) int { return bits.OnesCount8(uint8(set)) }

// upTo returns the set of all tokens up to k.
func upTo(k token) bitset.Set { return bitset.Of(int(k)+1) - 1 }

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
