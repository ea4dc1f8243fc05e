package fencing

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/bitset"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
)

// restart makes node i lose its key and its fencing counter. Messages in flight to the node, and
// replies that were already counted, survive.
func (m *model) restart(s State, i int, steps *search.Steps[State]) {
	if s.restarts == 0 {
		return
	}
	s.restarts--
	n := s.nodes[i]
	lostGrants := n.lostGrants | n.votes
	if n.owner != 0 {
		lostGrants |= bitset.Of(int(n.owner - 1))
	}
	s.nodes[i] = node{
		quarantined: true, since: s.now, lostGrants: lostGrants,
		acquire: n.acquire, raise: n.raise,
		votes: n.votes, agrees: n.agrees, raised: n.raised,
	}
	steps.Fault(s, "node %d RESTARTS empty (its counter was %d)", i+1, n.counter)
}

// endQuarantine lets node i vote again. MaxTTL after the restart, every lock that the node may have
// lost has ended, unless a majority of other nodes has renewed it.
func (m *model) endQuarantine(s State, i int, steps *search.Steps[State]) {
	n := &s.nodes[i]
	from := n.since + m.MaxTTL
	if !n.quarantined || s.now < from {
		return
	}
	for k := range m.Attempts {
		renewed := s.attempts[k].phase == holding && s.keys(k) >= quorum
		if n.lostGrants.Has(k) && s.valid.Has(k) && !renewed {
			return
		}
	}
	n.quarantined, n.since, n.lostGrants = false, 0, 0
	if m.Rules.Floor {
		n.floor = from
	}
	steps.Add(s, "node %d votes again", i+1)
}
