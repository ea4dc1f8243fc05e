package member

import (
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Timeout returns how long a node may take to answer.
func (e *env) Timeout() time.Duration {
	return max(e.settings.NodeTimeout, e.settings.MaxNodeTimeout)
}

// Patience returns how long a call waits for a minority of the nodes, counted from its start, if
// the majority has answered after took. limited is false if the call waits as for any node.
func (e *env) Patience(took time.Duration) (patience time.Duration, limited bool) {
	patience = max(e.settings.NodeTimeout, 2*took)
	return patience, patience < e.Timeout()
}

// MinorityWait returns how much longer a call waits for the pending nodes, if the majority has just
// answered after took. Nodes that were silent before the call get no new time, so a frozen node
// delays only the first calls. For limited, see Patience.
func (g *Group) MinorityWait(
	pending vote.Set, took time.Duration,
) (wait time.Duration, limited bool) {
	patience, limited := g.Patience(took)
	for i, m := range g.members {
		if pending.Has(i) && m.silentFor() < patience {
			return patience - took, limited
		}
	}
	return 0, limited
}

// SlowerThan returns those of the nodes whose last batch took longer than limit, or that have been
// silent for longer.
func (g *Group) SlowerThan(limit time.Duration, nodes vote.Set) (slow vote.Set) {
	for i, m := range g.members {
		if nodes.Has(i) && max(m.lastRoundTrip(), m.silentFor()) > limit {
			slow |= 1 << i
		}
	}
	return slow
}

func (m *member) lastRoundTrip() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sender.rtt.last
}

// silentFor returns the age of the oldest batch in flight, or 0.
func (m *member) silentFor() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.sender.batches) == 0 {
		return 0
	}
	return time.Since(m.sender.batches[0].sentAt)
}
