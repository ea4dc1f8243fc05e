package claim

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// paceMemory is how long faster rounds cannot replace a slow round in a pace. Suppose that a round
// takes 700 ms at 03:00:00, and that the nodes then recover. Claim locks keep their longer TTL
// until about 03:01:00.
const paceMemory = time.Minute

// A pace remembers how long one round of a claim took. The zero value is ready to use.
type pace struct {
	mu   sync.Mutex // guards the fields below
	took time.Duration
	at   time.Time // when that round ended
}

// record remembers a round that has just ended, unless a recent one was slower.
func (p *pace) record(took time.Duration) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if took >= p.took || now.Sub(p.at) > paceMemory {
		p.took = took
		p.at = now
	}
}

// replace remembers a round that has just ended, however fast it was.
func (p *pace) replace(took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.took = took
	p.at = time.Now()
}

// round returns how long the next round may take.
//
// After paceMemory, the result is at most the nodes' present round-trip time. Suppose that a round
// of an hourly job takes 700 ms at 03:00. If the nodes are still that slow at 04:00, the result is
// still 700 ms. Otherwise the first claim lock of each tick would expire too soon. If the nodes
// have recovered, the result is their present round-trip time. Otherwise a replica that died with
// the claim lock would block the job for too long.
func (p *pace) round(engine *quorum.Engine) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.took > 0 && time.Since(p.at) > paceMemory {
		return min(p.took, engine.RoundTrip())
	}
	return p.took
}

// slowestRound returns the slowest recent round of this job.
func (c *Claimer) slowestRound() time.Duration { return c.pace.round(c.Access.Engine) }

// latestRound returns the latest round of any job.
func (c *Claimer) latestRound() time.Duration { return c.Window.latest.round(c.Access.Engine) }

// acquire tries once to acquire the claim lock, and records how long a majority took to decide.
func (c *Claimer) acquire(ctx context.Context, request quorum.Claim) quorum.Outcome {
	sentAt := time.Now()
	out := c.Access.Engine.Acquire(ctx, request)
	took := time.Since(sentAt)
	round := took - out.Waited
	// A claim also counts as decided if a majority voted, but the second round, which raises the
	// fencing token, failed. Suppose that a round takes 1.2 s. A claim lock of 1 s then expires
	// before the second round arrives. Unless that slow round lengthens the TTL, every further try
	// fails in the same way.
	decided := out.Verdict == vote.Won || out.Verdict == vote.Held || out.RaiseFailed
	if decided || out.Verdict == vote.Split {
		c.Window.latest.replace(round)
	}
	if decided {
		// Unlike round, took includes any wait for nodes beyond the majority. Only a claim's first
		// round has such a wait, so a TTL of 2*took is enough. The TTL is roundsPerTTL times the
		// recorded value, hence the division.
		c.pace.record(max(round, 2*took/roundsPerTTL))
	}
	return out
}

// recordSlowCommit lengthens the next claim locks after a failed commit. The claim lock may have
// expired too soon, so the whole time since the claim began counts as one round.
func (c *Claimer) recordSlowCommit(out quorum.Outcome) {
	c.pace.record(c.Access.Clock.Now().Since(out.Started))
}
