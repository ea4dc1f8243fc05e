package claim

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/redlock"
)

// When many jobs are due at the same time, each replica claims only a few at once, in its own
// random order. The replica allows more claims at once as long as its claims do not collide with
// the claims of other replicas.
//
// If all replicas claimed all jobs at once, or in the same order, votes would split and the nodes
// could not answer in time. In a test without this throttling, three replicas ran only 30 of 5,000
// jobs.

// The initial and the maximum number of concurrent claims.
const (
	initialClaims = 8
	maxClaims     = member.MaxBatch
)

// A Window limits the concurrent claims of a Scheduler or Locker, and knows how long they take.
type Window struct {
	*window.Window
	latest pace // of any job, so that one job finds slow nodes for all
}

// NewWindow returns the limit on concurrent claims that all Claimers of a Scheduler or Locker
// share.
//
// The limit stops growing when replies become slower, long before requests time out. Slower replies
// mean that requests queue at the nodes. If the limit kept growing, the claim of a frequent job
// could wait in that queue until the job's tick was missed.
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
		// These tries say nothing about the load on the nodes. For example, cutOff is set if the
		// tick had only 150 ms left, and the nodes are known to need 300 ms. That try is bound to
		// time out. If the timeout halved the Window, the next ticks would queue for no reason.
		return window.Neutral
	case errors.As(r.err, &round) && member.FailedBySilence(round.Errs, round.Nodes):
		return window.TimedOut
	case r.unfinished: // the try had the claim lock, so it has not collided with another replica
		return window.Neutral
	}
	return window.Collided
}

// arrivals counts the calls of AwaitTurn and Claim. It is global because all Schedulers of a
// process share the same CPUs.
var arrivals atomic.Uint64

// awaitBurst delays a claim's first try while many other ticks are still entering AwaitTurn or
// Claim. Suppose that thousands of ticks are due at 03:00, each in its own goroutine. If the first
// claims were sent at once, their replies would have to wait for a CPU behind those goroutines. The
// requests would time out, although the nodes are healthy.
//
// awaitBurst yields the processor repeatedly, as long as the counter arrivals grows by more than
// initialClaims during each yield. So a single tick does not wait. The wait takes at most a quarter
// of the time until the deadline. The argument yield is runtime.Gosched, except in tests.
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
