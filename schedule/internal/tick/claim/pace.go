package claim

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// paceMemory is how long a pace remembers a slow round, even if later rounds are faster. Suppose
// that a round takes 700 ms at 03:00:00, and that the nodes then recover. Claim locks keep the
// longer TTL that this round calls for until about 03:01:00.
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

// round returns how long the next round may take. This estimate sets the TTL of claim locks.
//
// A remembered round that is older than paceMemory is capped at the nodes' present round-trip time.
// Suppose that a round of an hourly job takes 700 ms at 03:00, and that the next claim is at 04:00:
//
//   - If the nodes are still that slow, the result is still 700 ms. If the old round were simply
//     forgotten, the first claim lock of each tick would expire too soon.
//   - If the nodes have recovered, the result is their present round-trip time. With 700 ms, the
//     TTL would be needlessly long, and a replica that died with the lock would block the job.
func (p *pace) round(nodes *member.Group) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.took > 0 && time.Since(p.at) > paceMemory {
		return min(p.took, nodes.RoundTrip())
	}
	return p.took
}

// slowestRound returns the slowest recent round of this job.
func (c *Claimer) slowestRound() time.Duration { return c.pace.round(c.Access.Nodes) }

// latestRound returns the latest round of any job.
func (c *Claimer) latestRound() time.Duration { return c.Window.latest.round(c.Access.Nodes) }

// acquire tries once to acquire the claim lock, and records how long a majority took to decide.
func (c *Claimer) acquire(ctx context.Context, request jobstore.Claim) jobstore.Outcome {
	sentAt := time.Now()
	out := c.Access.Store.Claim(ctx, request)
	took := time.Since(sentAt)
	round := took - out.Waited
	// Record the round if the lock was won or found held, and also if RaiseFailed is set.
	// RaiseFailed means that a majority granted the lock, but that a second round, which raises the
	// fencing token, failed. Suppose that a round takes 1.2 s. A claim lock of 1 s then expires
	// before the second round arrives. Unless the slow round is recorded, the TTL stays at 1 s, and
	// every further try fails in the same way.
	decided := out.Verdict == vote.Won || out.Verdict == vote.Held || out.RaiseFailed
	if decided || out.Verdict == vote.Split {
		c.Window.latest.replace(round)
	}
	if decided {
		// The next TTL is roundsPerTTL times the recorded value, so the second term makes that TTL
		// at least twice the time that Acquire took. That time can be much longer than a round,
		// because it includes any wait for nodes beyond the majority. Twice is enough, because only
		// the first round of a claim has such a wait.
		c.pace.record(max(round, 2*took/roundsPerTTL))
	}
	return out
}

// recordSlowCommit lengthens the TTL of the next claim locks after a failed commit, because the
// claim lock may have expired too soon. The TTL is a multiple of the slowest recent round. So
// recordSlowCommit records the whole time since the claim began as if it were one round.
func (c *Claimer) recordSlowCommit(out jobstore.Outcome) {
	c.pace.record(c.Access.Clock.Now().Since(out.Started))
}
