package member

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// RequestTimeout returns how long a node may take to answer.
func (e *env) RequestTimeout() time.Duration { return e.limits.RequestTimeout }

// MinorityWaitLeft returns how much longer a call waits for the pending nodes, if the majority has
// just answered after took. Nodes that were silent before the call get no new time, so a frozen
// node delays only the first calls. For limited, see [timing.Limits.ForMinority].
func (g *Group) MinorityWaitLeft(
	pending vote.Set, took time.Duration,
) (left time.Duration, limited bool) {
	wait, limited := g.limits.ForMinority(took)
	for i, m := range g.members {
		if pending.Has(i) && m.silentFor() < wait {
			return wait - took, limited
		}
	}
	return 0, limited
}

// SlowerThan returns those of the nodes whose last batch took longer than limit, or that have been
// silent for that long.
func (g *Group) SlowerThan(limit time.Duration, nodes vote.Set) (slow vote.Set) {
	for i, m := range g.members {
		if nodes.Has(i) && (m.lastRoundTrip() > limit || m.silentFor() >= limit) {
			slow |= 1 << i
		}
	}
	return slow
}

// tripMemory is how long the round trip of a batch counts by itself. Within that time, a health
// check measures the node again.
const tripMemory = maxCheckInterval * 3 / 2

// lastRoundTrip returns how long the last batch took. After tripMemory, that counts only as far as
// the node is still as slow.
func (m *member) lastRoundTrip() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	trips := &m.sender.rtt
	if time.Since(trips.lastAt) <= tripMemory {
		return trips.last
	}
	if timed, ok := m.node.(redisnode.RoundTripTimer); ok {
		return min(trips.last, timed.RoundTrip())
	}
	return 0
}

// RoundTrip returns how long a majority takes to answer, judging by the latest answer of each node
// that is not failing. It returns 0 if those nodes are no majority.
func (g *Group) RoundTrip() time.Duration {
	var trips []time.Duration
	for _, m := range g.members {
		if !m.breaker.isOpen() {
			trips = append(trips, m.currentRoundTrip())
		}
	}
	if len(trips) < g.Quorum() {
		return 0
	}
	slices.Sort(trips)
	return trips[g.Quorum()-1]
}

// currentRoundTrip returns the node's own measurement, which includes the health checks. A node in
// memory has none, so its latest batch of requests or of reads counts.
func (m *member) currentRoundTrip() time.Duration {
	if timed, ok := m.node.(redisnode.RoundTripTimer); ok {
		return timed.RoundTrip()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.reads.rtt.lastAt.After(m.sender.rtt.lastAt) {
		return m.reads.rtt.last
	}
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
