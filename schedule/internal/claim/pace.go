package claim

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// paceMemory is how long a slow round outweighs faster answers. If a claim takes 700 ms at 03:00:00
// and the nodes then recover, claim locks last longer until about 03:01:00.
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
// Suppose that a round of an hourly job takes 700 ms at 03:00. If the nodes are still that slow at
// 04:00, the round still counts, or each tick would waste its first claim. If the nodes have
// recovered, their present round trip counts, or a dead replica would block the job for too long.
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
	// A failed raise of the fencing token counts too. If a round takes 1.2 s, a claim lock of 1 s
	// expires before the raise arrives. Every further try would fail in the same way.
	decided := out.Verdict == vote.Won || out.Verdict == vote.Held || out.RaiseFailed
	if decided || out.Verdict == vote.Split {
		c.Window.latest.replace(round)
	}
	if decided {
		// took includes a wait for nodes beyond the majority. Only a claim's first round has such a
		// wait, so a TTL of twice that time is enough.
		c.pace.record(max(round, 2*took/roundsPerTTL))
	}
	return out
}

// recordSlowCommit lengthens the next claim locks after a failed commit. The claim lock may have
// expired too soon, so the whole time since the claim began counts as one round.
func (c *Claimer) recordSlowCommit(out quorum.Outcome) {
	c.pace.record(c.Access.Clock.Now().Since(out.Started))
}
