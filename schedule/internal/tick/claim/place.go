package claim

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// A place is a job's position in the queue for slots. The position is a time, and the job with the
// earliest time gets the next slot.
//
// The time is normally the scheduled time of the waiting tick. But if an hourly job got no slot at
// 01:05 and 02:05, its tick of 03:05 queues with the time 01:05. Under overload, the jobs therefore
// take turns. Without this rule, a job that WithSpread has moved to the end of the hour would
// always queue behind the other hourly jobs, and miss every tick.
//
// Each replica has its own queue. The queues have about the same order, because all replicas see
// which ticks were taken.
type place struct {
	mu       sync.Mutex // guards the fields below
	since    time.Time  // the oldest tick after the last one that was taken; zero if there is none
	complete bool       // since also covers the time before this replica had the job
}

// enter records a tick that no replica has taken, and returns the job's place.
func (p *place) enter(at time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since.IsZero() || at.Before(p.since) {
		p.since = at
	}
	return p.since
}

// needsHistory reports whether the caller should read the job's missed ticks from the nodes. Only
// the first call returns true, and only if ResetPlace has not been called before.
func (p *place) needsHistory() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := p.complete
	p.complete = true
	return !was
}

// ResetPlace records that some replica has taken the job's newest tick.
func (c *Claimer) ResetPlace() {
	c.place.mu.Lock()
	defer c.place.mu.Unlock()
	c.place.since = time.Time{}
	c.place.complete = true
}

// firstMissed returns the time of the oldest tick in the unbroken series of missed ticks just
// before t. If there is no such series, it returns t.At. It reads the history from the nodes, so
// that a job's place survives a deploy or an edit.
//
// If an hourly job missed 01:05 and 02:05, the result for 03:05 is 01:05. A manual run at 02:30
// does not end the series, because the job's scheduled ticks have still had no turn.
func (c *Claimer) firstMissed(ctx context.Context, t Tick) time.Time {
	// The place is only a hint, so errors do not matter.
	history, _, _ := c.Access.Store.ReadTicks(ctx, c.Job, minHistory)
	first := t.At
	for _, past := range history.Ticks { // newest first
		switch {
		case past.Manual || past.At.UnixMilli() >= t.ID():
		case past.Status == ledger.StatusMissed:
			first = past.At
		default:
			return first
		}
	}
	return first
}
