package claim

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// ErrTickWaits means that the tick has met the run lock under Claimer.WaitForRun. It has no record,
// and a late claim will start it or skip it.
var ErrTickWaits = errors.New("schedule: tick waits for the run in progress")

// startOrWait acquires the run lock and then commits a first attempt. The caller holds the claim
// lock. The order is the opposite of that in start, because no other replica could start a tick
// that waits with a record. A run lock that a dead replica leaves behind only delays the tick.
func (c *Claimer) startOrWait(
	ctx context.Context, t Tick, out quorum.Outcome, ttl time.Duration,
) result {
	lock, overlaps, err := c.acquireRunLock(ctx, out, ttl)
	switch {
	case overlaps:
		return result{final: true, err: &Error{Kind: ErrTickWaits, Job: c.Job, At: t.At, Cause: err}}
	case err != nil:
		return c.notStarted(t, err)
	}
	if err := c.commit(ctx, t, out, ttl, c.startState(t)); err != nil {
		_ = lock.Unlock(ctx) // if this fails, the release continues in the background
		return result{err: err}
	}
	g := newGrant(t, out)
	g.Lock, g.Repeatable = lock, c.MaxAttempts > 1
	return result{grant: g}
}

// CloseSkipped commits ticks, oldest first, as skipped. It reports whether a majority confirmed. If
// so, it first calls skipped for each tick, with an error that matches ErrTickOverlap.
func (l *LateClaim) CloseSkipped(
	ctx context.Context, ticks []Tick, skipped func(at time.Time, err error),
) bool {
	if !l.close(ctx, ticks, script.StateSkip) {
		return false
	}
	for _, t := range ticks[max(0, len(ticks)-ledger.MaxTicks):] {
		newGrant(t, l.out).RecordResult(script.OutcomeSkip, t.At.UTC(), 0, nil)
	}
	c := l.claimer
	for _, t := range ticks {
		skipped(t.At, &Error{Kind: ErrTickOverlap, Job: c.Job, At: t.At,
			Detail: "it waited for a run until the next tick was due",
			Cause:  c.Access.Held("tick", c.Job, l.out.Token)})
	}
	return true
}
