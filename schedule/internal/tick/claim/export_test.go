package claim

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A SplitTry is Claimer.try in two halves, so that a scene can put a fault or a rival between them.
// The scenes are in package claim_test, because they need the scans of package recovery.
type SplitTry struct {
	jobstore.Outcome
	Decision ledger.Decision

	claimer *Claimer
	tick    Tick
	ttl     time.Duration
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
	return SplitTry{Outcome: out, Decision: c.decide(t, out, ttl), claimer: c, tick: t, ttl: ttl}
}

// Finish acts on the decision.
func (s SplitTry) Finish(ctx context.Context) (*Grant, error) {
	r := s.claimer.act(ctx, s.tick, s.Outcome, s.ttl, s.Decision)
	return r.grant, r.err
}

// BeforeRunLock calls hook before each try for a run lock. An error from hook fails the try.
func (c *Claimer) BeforeRunLock(hook func() error) { c.beforeRunLock(hook) }
