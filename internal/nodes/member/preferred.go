package member

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

const (
	// The client is under load if the preferred nodes together get loadLocks lock requests within
	// loadWindow. Requests of callers that wait for a lock do not count. On loopback, a caller that
	// locks and unlocks without pause sends 100, and one that does so every 5 ms sends 12.
	loadWindow = 20 * time.Millisecond
	loadLocks  = 30
	// maxHoldBack is the interval between batches to a node that is not preferred. A short
	// MinorityWait shortens it.
	maxHoldBack = 25 * time.Millisecond
)

// preferred is the majority of the nodes that gets every request at once. Under load, requests to
// the other nodes are held back, and are never sent if they are withdrawn in the meantime. A lock
// that is released within milliseconds thus costs those nodes nothing. Without load, no request is
// held back.
//
// The majority is chosen at random, so that the clients of a service spread over the nodes. A node
// is replaced if it does not vote, stalls, or is much slower than another node.
//
// In return, a loser may get its answer later, and fencing tokens need their extra round more
// often. Load is a rate and not the size of a batch, because one busy caller never fills a batch.
type preferred struct {
	members     []*member
	nodes       atomic.Uint64 // a vote.Set
	underLoad   atomic.Bool
	loadAssumed bool // for tests: underLoad stays set

	mu          sync.Mutex // guards the fields below
	windowStart time.Time
	locks       int // lock requests in the current window
}

// UnderLoad reports whether requests to the nodes that are not preferred are being held back.
func (g *Group) UnderLoad() bool { return g.preferred.underLoad.Load() }

// AssumeLoad makes the group behave as under load from now on. It is for tests.
func (g *Group) AssumeLoad() {
	g.preferred.loadAssumed = true
	g.preferred.underLoad.Store(true)
}

// RecordVote records whether a node voted when it was last asked. A preferred node that did not
// vote is replaced.
func (g *Group) RecordVote(node int, kind vote.VoteKind) {
	g.preferred.recordVote(node, kind != vote.Failed)
}

// Needed returns the requests of an undecided round that must no longer be held back; pass them to
// Flush. If all preferred nodes have answered and the round is still undecided, one of them failed
// or refused, so the other nodes are needed. pending returns the unanswered request to a node, or
// nil.
func (g *Group) Needed(pending func(node int) *Request) []*Request {
	return g.preferred.needed(len(g.members), pending)
}

// choose prefers quorum of n nodes, at random. It never prefers a joining node.
func (p *preferred) choose(n, quorum int, joining vote.Set) {
	var nodes vote.Set
	for _, i := range rand.Perm(n) {
		if nodes.Len() < quorum && !joining.Has(i) {
			nodes |= 1 << i
		}
	}
	p.nodes.Store(uint64(nodes))
}

func (p *preferred) has(node int) bool { return vote.Set(p.nodes.Load()).Has(node) }

// swap prefers node in instead of node out, unless the set has changed concurrently.
func (p *preferred) swap(in, out int) {
	old := vote.Set(p.nodes.Load())
	if old.Has(out) && !old.Has(in) {
		p.nodes.CompareAndSwap(uint64(old), uint64(old&^(1<<out)|1<<in))
	}
}

// countLocks counts the lock requests that are about to be sent to a node, and updates underLoad.
func (p *preferred) countLocks(node, locks int, now time.Time) {
	if locks == 0 || p.loadAssumed || !p.has(node) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if elapsed := now.Sub(p.windowStart); elapsed >= loadWindow {
		// A pause of more than one window ends the load, however high it was before.
		p.underLoad.Store(p.locks >= loadLocks && elapsed < 2*loadWindow)
		p.windowStart = now
		p.locks = 0
	}
	if p.locks += locks; p.locks >= loadLocks {
		p.underLoad.Store(true)
	}
}

// holdUntil returns the timestamp until which r is held back, or 0. At least half of the time to
// the request's deadline is left. Called with m.mu held.
//
// Claims and commits are not held back, because tick records should be on all nodes. Neither are
// requests to a distant node, where the round trip is so long that nothing would be gained.
func (p *preferred) holdUntil(m *member, r *Request) time.Duration {
	if !p.underLoad.Load() || p.has(m.index) || m.sender.rtt.maxInFlight() > 1 {
		return 0
	}
	if !r.command.Script.MayWait {
		return 0
	}
	nextBatch := m.sender.lastSent + min(maxHoldBack, m.limits.MinorityWait/8)
	return min(nextBatch, (m.Timestamp(time.Now())+r.deadline)/2)
}

// replaceSlow is called when m sends a batch. If m is not preferred, it replaces a preferred node
// that keeps callers waiting because it is unresponsive or much slower.
func (p *preferred) replaceSlow(m *member) {
	if p.has(m.index) || m.notVoting.Load() {
		return
	}
	ours, responsive := m.sender.responsiveness()
	if !responsive { // its round-trip time is from before it stalled
		return
	}
	for _, other := range p.members {
		if !p.has(other.index) {
			continue
		}
		theirs, responsive := other.sender.responsiveness()
		if !responsive || ours.isMuchFaster(&theirs) {
			p.swap(m.index, other.index)
			m.sender.flush(nil)
			return
		}
	}
}

// recordVote implements Group.RecordVote. It flushes the requests to the newly preferred node,
// because callers now wait for its vote.
func (p *preferred) recordVote(node int, voted bool) {
	if m := p.members[node]; m.notVoting.Load() == voted { // write only if the flag changes
		m.notVoting.Store(!voted)
	}
	if voted || !p.has(node) {
		return
	}
	for _, other := range p.members {
		if !p.has(other.index) && !other.notVoting.Load() && !other.breaker.isOpen() {
			p.swap(other.index, node)
			other.sender.flush(nil)
			return
		}
	}
}

// needed implements Group.Needed for n nodes.
func (p *preferred) needed(n int, pending func(node int) *Request) (needed []*Request) {
	if !p.underLoad.Load() {
		return nil
	}
	nodes := vote.Set(p.nodes.Load())
	anyPending := false
	for i := range n {
		if pending(i) != nil {
			if nodes.Has(i) {
				return nil
			}
			anyPending = true
		}
	}
	for i := 0; anyPending && i < n; i++ {
		if r := pending(i); r != nil {
			needed = append(needed, r)
		}
	}
	return needed
}

// responsiveness returns the node's round-trip time, and whether the node is responsive. It is not
// if its circuit breaker is open, or if a batch has been in flight for unusually long.
func (s *sender) responsiveness() (_ rtt, responsive bool) {
	m := s.m
	m.mu.Lock()
	defer m.mu.Unlock()
	responsive = m.breaker.err() == nil
	if len(s.batches) > 0 && responsive {
		limit := max(s.rtt.slowAfter(m.RequestTimeout()), maxHoldBack)
		responsive = time.Since(s.batches[0].sentAt) < limit
	}
	return s.rtt, responsive
}
