package leader

import (
	"math/bits"

	"github.com/quorumlock/quorumlock/integration/model/bitset"
)

// A termID counts from 1. The zero value means no term.
type termID uint8

const allNodes bitset.Set = 1<<nodes - 1

func isMajority(s bitset.Set) bool { return bits.OnesCount8(uint8(s)) >= quorum }

type node struct {
	holder, mark termID
	lostData     bool // since the tick was due
}

// A phase is how far a leader has come with the tick.
type phase uint8

const (
	reading phase = iota
	dryRunning
	storing
	started
)

type term struct {
	phase    phase
	accepted bitset.Set // the request of this phase
}

// A State is one moment of a run.
type State struct {
	nodes    [nodes]node
	terms    [terms + 1]term // by termID
	last     termID          // the newest term
	valid    bool            // of that term
	restarts uint8
}

func (s *State) isValid(id termID) bool { return s.valid && id == s.last }

// where returns the nodes that match.
func (s *State) where(match func(node) bool) (set bitset.Set) {
	for i, n := range s.nodes {
		if match(n) {
			set.Add(i)
		}
	}
	return set
}

type model struct{ Config }

func (m *model) Initial() []State { return []State{{}} }

// Settle drops the replies that can no longer matter.
func (m *model) Settle(s *State) {
	for id := termID(1); id <= s.last; id++ {
		if t := &s.terms[id]; t.phase != dryRunning && !s.isValid(id) {
			t.accepted = 0
		}
	}
}

// Sort does nothing, because the model is small enough.
func (m *model) Sort(*State) {}

func (m *model) Violation(s State) string {
	starts := 0
	for _, t := range s.terms {
		if t.phase == started {
			starts++
		}
	}
	switch {
	case starts > 1:
		return StartsTwice
	case m.Outage && s.where(func(n node) bool { return n.mark == 1 }) != 0:
		return MarkedInOutage
	}
	return ""
}
