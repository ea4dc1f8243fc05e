package claim

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// When many jobs are due at the same time, each replica claims only a few at once, in its own
// random order. A replica raises that number as long as its claims do not collide with those of
// other replicas. If all replicas claimed all jobs at once, or in the same order, votes would split
// and the nodes could not answer in time. In a test without these limits, three replicas ran only
// 30 of 5,000 jobs.

// The initial and the maximum number of concurrent claims.
const (
	initialClaims = 8
	maxClaims     = quorum.MaxBatch
)

// A Window limits the concurrent claims of a Scheduler or Locker, and knows how long they take.
type Window struct {
	*window.Window
	latest pace // of any job, so that one job finds slow nodes for all
}

// NewWindow returns the limit on concurrent claims that all Claimers of a Scheduler or Locker
// share. The limit stops growing when requests begin to queue at the nodes, long before they time
// out. Otherwise that queue could grow until a frequent job missed its tick.
func NewWindow(nodeTimeout time.Duration) *Window {
	slack := min(nodeTimeout, redlock.DefaultMinorityWait) / 8
	return &Window{Window: window.New(initialClaims, maxClaims, slack)}
}

// feedback tells the Window how to resize. The Window grows if the try decided its tick, shrinks
// by one if replicas collided, and is halved if the nodes did not answer in time.
func (r result) feedback() window.Result {
	var round *redlock.RoundError
	switch {
	case r.grant != nil, errors.Is(r.err, ErrTickTaken):
		return window.Succeeded
	case r.final, r.wait > 0, r.cutOff:
		// Such a try says nothing about the load on the nodes. For example, a try is cut off if its
		// tick has 150 ms left and the nodes need 300 ms. If that timeout halved the Window, the
		// next ticks would queue for no reason.
		return window.Neutral
	case errors.As(r.err, &round) && quorum.FailedBySilence(round.Errs, round.Nodes):
		return window.TimedOut
	case r.unfinished: // the try had the claim lock, so it has not collided with another replica
		return window.Neutral
	}
	return window.Collided
}

// arrivals counts the calls of AwaitTurn and Claim. It is global because all Schedulers of a
// process share the same CPUs.
var arrivals atomic.Uint64

// awaitBurst delays the first claims until all ticks that are due at the same time have arrived.
// Thousands of ticks mean thousands of runnable goroutines. The nodes' replies would wait behind
// those goroutines until the nodes counted as failed.
//
// awaitBurst yields the processor repeatedly, as long as more than initialClaims ticks arrive
// during each yield. It waits for at most a quarter of the time until the deadline. A single tick
// does not wait. The argument yield is runtime.Gosched, except in tests.
func awaitBurst(deadline time.Time, yield func()) {
	end := time.Now().Add(min(time.Until(deadline)/4, maxBurstWait))
	for last := arrivals.Load(); time.Now().Before(end); {
		yield()
		now := arrivals.Load()
		if now-last <= initialClaims {
			return
		}
		last = now
	}
}
