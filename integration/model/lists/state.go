package lists

import (
	"math/bits"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A State is one moment of a change.
type State struct {
	change uint16
	write  Write

	running uint16 // bit i: clients with the list of deploy i run
	deploy  uint8  // the newest of those deploys
	begun   uint8  // the newest deploy that ever began
	ready   bool   // the operator has done the actions before the next deploy

	due, written bool // other writes than ticks are due when they are written
	// Until the write is due, older holds the nodes that have a dataset, and schedule those that
	// have the job's schedule. From then on they hold the nodes that have had them since.
	older, schedule set
	copies          set // the nodes that have the write
}

type model struct {
	Config
	changes []Change
	oracle  oracle
	used    [][]set // by change and deploy: the nodes that its clients use
}

// Initial returns the start of each change, for each kind of write.
func (m *model) Initial() (all []State) {
	m.used = make([][]set, len(m.changes))
	for i, c := range m.changes {
		for _, d := range c {
			used := setOf(d.Addrs)
			if m.Rules.JoiningIsOff {
				used &^= setOf(d.Joining)
			}
			m.used[i] = append(m.used[i], used)
		}
		for _, w := range m.Writes {
			all = append(all, State{change: uint16(i), write: w, running: 1})
		}
	}
	return all
}

// eachList yields the deploys whose lists are running.
func (s State) eachList(yield func(int) bool) {
	for rest := s.running; rest != 0 && yield(bits.TrailingZeros16(rest)); {
		rest &= rest - 1
	}
}

// Settle gives a dataset to the nodes that clients use. Doing so at once is the worst case.
func (m *model) Settle(s *State) {
	if !s.due {
		for i := range s.eachList {
			s.older |= m.used[s.change][i]
		}
		s.schedule |= s.older
	}
	if !m.Rules.Guard || s.write == Pause {
		s.older = allNodes
	}
	if s.write != Restored {
		s.schedule = 0
	}
}

// Sort does nothing, because the nodes have different parts in a plan.
func (m *model) Sort(*State) {}

// Violation reports a running list whose clients can overlook the write, or warn of another list.
func (m *model) Violation(s State) string {
	if m.Silent && m.warns(s) {
		return FalseWarning
	}
	if !s.written {
		return ""
	}
	for i := range s.eachList {
		if m.oracle.overlooks(m.view(s, i)) {
			return violations[s.write]
		}
	}
	return ""
}

func (m *model) view(s State, deploy int) view {
	v := view{write: s.write, size: uint8(len(m.changes[s.change][deploy].Addrs))}
	for rest := m.used[s.change][deploy]; rest != 0; rest &= rest - 1 {
		node, k := rest&-rest, kind(0)
		if s.copies&node != 0 {
			k |= hasWrite
		}
		if s.older&node != 0 {
			k |= isOlder
		}
		if s.schedule&node != 0 {
			k |= hasSchedule
		}
		v.nodes[k]++
	}
	return v
}

// warns reports whether the clients of a rolling deploy warn of each other's lists.
func (m *model) warns(s State) bool {
	first, c := bits.TrailingZeros16(s.running), m.changes[s.change]
	a, b := m.used[s.change][first], m.used[s.change][s.deploy]
	return !vote.Coexist(len(c[first].Addrs), len(c[s.deploy].Addrs), (a & b).len(),
		(a &^ b).len(), (b &^ a).len())
}
