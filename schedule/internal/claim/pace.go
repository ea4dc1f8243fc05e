package claim

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A claim lock must outlast its commit, but a replica that dies with it blocks the job until it
// expires. So its TTL is short while the nodes answer quickly, and grows with the time they take.
// The TTL does not limit the wait for an answer, so a slow round is measured and not cut off.
const (
	// minBaseTTL and maxBaseTTL bound the TTL of a claim lock on fast nodes.
	minBaseTTL, maxBaseTTL = 20 * time.Millisecond, time.Second
	// roundsPerTTL leaves a margin for a late claim, which acquires, reads, commits and takes the run
	// lock.
	roundsPerTTL = 8
	// paceMemory is how long a slow round outweighs faster ones.
	paceMemory = time.Minute
)

// A pace remembers the slowest recent round of a job's claims. The zero value is ready to use.
type pace struct {
	mu      sync.Mutex // guards the fields below
	slowest time.Duration
	at      time.Time // when that round ended
}

// record adds a round that has just ended.
func (p *pace) record(took time.Duration) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if took >= p.slowest || now.Sub(p.at) > paceMemory {
		p.slowest, p.at = took, now
	}
}

// round returns how long the next round may take, judging by the recent ones.
func (p *pace) round() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slowest
}

// baseTTL returns the TTL of an on-time claim on fast nodes. A third replica can still run the tick
// within Grace after two have died with the claim lock.
func baseTTL(grace time.Duration) time.Duration {
	return min(max(grace/4, minBaseTTL), maxBaseTTL)
}

// claimTTL returns the TTL of the next claim lock: base, or more if the nodes are slow. It is at
// most 4 x NodeTimeout, and therefore within MaxTTL.
func (c *Claimer) claimTTL(base time.Duration) time.Duration {
	round := max(c.pace.round(), c.Window.round())
	return min(max(base, roundsPerTTL*round), 4*c.Access.NodeTimeout)
}

// acquire tries once to acquire the claim lock, and records how long a majority took to decide.
func (c *Claimer) acquire(ctx context.Context, request quorum.Claim) quorum.Outcome {
	sentAt := time.Now()
	out := c.Access.Engine.Acquire(ctx, request)
	took := time.Since(sentAt)
	round := took - out.Waited
	decided := out.Verdict == vote.Won || out.Verdict == vote.Held || out.RaiseFailed
	if decided || out.Verdict == vote.Split {
		c.Window.lastRound.Store(int64(round))
	}
	if decided { // only a claim's first round waits for other nodes, so half of the TTL is enough
		c.pace.record(max(round, 2*took/roundsPerTTL))
	}
	return out
}

// abandon gives up a claim whose commit has not counted. The claim may have been too slow for its
// TTL, so all of its time counts as one round.
func (c *Claimer) abandon(out quorum.Outcome, t Tick) {
	c.Abandoned.add(out.Token, t)
	c.pace.record(c.Access.Clock.Now().Since(out.Started))
}

// expiresTooSoon reports whether a claim lock would expire during its commit, and the next one
// would last longer. Such a commit would not count, but would keep other replicas from the tick.
func (c *Claimer) expiresTooSoon(out quorum.Outcome, ttl time.Duration) bool {
	return c.Access.Engine.Validity(ttl, out.Started) < c.pace.round() && c.claimTTL(0) > ttl
}
