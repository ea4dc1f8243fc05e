package claim

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A SplitTry is Claimer.try in two halves, so that a scene can put a fault or a rival between them.
// The scenes are in package claim_test, because they need the scans of package recovery.
type SplitTry struct {
	jobstore.Outcome
	Decision ledger.Decision

	finish func() result
}

// FirstTry bids for the claim lock, as the first try of Claim does.
func (c *Claimer) FirstTry(ctx context.Context, t Tick) SplitTry {
	return c.beginTry(ctx, t, yieldToRecord)
}

// LaterTry bids for the claim lock, as Claim does once it has seen a record.
func (c *Claimer) LaterTry(ctx context.Context, t Tick) SplitTry {
	return c.beginTry(ctx, t, examineRecord)
}

func (c *Claimer) beginTry(ctx context.Context, t Tick, mode recordMode) SplitTry {
	out, ttl := c.bid(ctx, t, time.Now().Add(t.TimeLeft(c.Now())), mode)
	d := c.decide(t, out, ttl)
	return SplitTry{out, d, func() result { return c.act(ctx, t, out, ttl, d) }}
}

// RequestTry bids for the claim lock, as a try of ClaimRequest does.
func (c *Claimer) RequestTry(ctx context.Context, req jobscript.Control, t Tick) SplitTry {
	out, d := c.acquireForRequest(ctx, req, t, time.Time{})
	step := ledger.StepUnproven
	if out.Verdict == vote.Won && d.Verdict == ledger.RequestFree {
		step = ledger.StepCommit
	}
	return SplitTry{out, ledger.Decision{Step: step}, func() result {
		defer out.Abandon()
		return c.startRequest(ctx, req, t, out, d)
	}}
}

// Finish acts on the decision.
func (s SplitTry) Finish() (*Grant, error) {
	r := s.finish()
	return r.grant, r.err
}

// BeforeRunLock calls hook before each try for a run lock. An error from hook fails the try.
func (c *Claimer) BeforeRunLock(hook func() error) { c.beforeRunLock(hook) }
