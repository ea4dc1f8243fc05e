package claim

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// manualTickID is a tick ID that is always due and never has a record.
const manualTickID = 1

// ClaimManual claims a manual run that was requested at the given time. It blocks for at most
// 30 s, or until ctx ends. Every claim sets the TTL of the job's tick records, so the
// caller passes that as recordTTL.
//
// A manual run is not a tick and commits nothing. It still takes the claim lock. That puts its
// fencing token in order with those of the ticks, and keeps it from starting between the claim and
// the commit of a tick.
func (c *Claimer) ClaimManual(
	ctx context.Context, at time.Time, recordTTL time.Duration,
) (*Grant, error) {
	t := NewTick(at, time.Time{}, spec.MaxDefaultGrace)
	return c.retry(ctx, t, t.Grace, func(deadline time.Time) result {
		return c.tryManual(ctx, t, recordTTL, deadline)
	})
}

// tryManual tries once to acquire the claim lock and the run lock.
func (c *Claimer) tryManual(
	ctx context.Context, t Tick, recordTTL time.Duration, deadline time.Time,
) result {
	ttl := claimTTL(t.Grace, c.Access.NodeTimeout, c.Access.MaxTTL)
	out := c.Access.Engine.Acquire(ctx, c.newRequest(manualTickID, recordTTL, ttl, deadline))
	switch {
	case out.Err != nil:
		return result{err: c.RoundError(ErrTickUndecided, t, out, ""), final: true}
	case out.Verdict != quorum.Won:
		out.Verdict = quorum.NoQuorum
		return result{err: c.RoundError(ErrTickUndecided, t, out, "")}
	}
	defer out.Free()
	lock, overlaps, err := c.acquireRunLock(ctx, out, ttl)
	switch {
	case err == nil:
		g := newGrant(t, out)
		g.Lock, g.Manual = lock, true
		return result{grant: g}
	case overlaps:
		return result{final: true, err: &Error{Kind: ErrTickOverlap, Job: c.Job, At: t.At,
			Detail: "a run is in progress", Cause: err}}
	}
	return c.notStarted(t, err)
}
