package elector

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	// firstRoundPoll is how often a new Elector looks at its campaign. That sends no requests.
	firstRoundPoll = 2 * time.Millisecond
	// electionTime is how long an election on healthy nodes may take, including new connections and
	// split votes.
	electionTime = 2 * time.Second
)

// A firstRound is the first result of an Elector's campaign. Ticks wait for it, because a program
// usually starts gocron before any node has answered.
//
// A job with gocron.WithStartImmediately thus runs only on a replica that wins the election at its
// start, and so never on a new Redis.
type firstRound struct {
	done     chan struct{} // closed when the result is known, or overdue
	deadline atomic.Int64  // see electedBy
}

// longestSafeWait returns how long a tick may wait for the first election.
//
// A tick must not outwait a quarantine. Suppose that MaxTTL is 2 s. The old leader starts the tick
// of 03:00:00, and Redis then loses its data, with the mark of that tick. A new replica has the same
// tick waiting. If it still waited at 03:00:02, it would be elected, and start the tick again.
//
// gocron may have fired the tick late by the guard, so the wait is that much shorter. But the guard
// takes at most half of the time. Otherwise WithGuard(30*time.Second) would leave no wait, and each
// first tick would be lost on healthy nodes.
func longestSafeWait(quarantine, guard time.Duration) time.Duration {
	lateness := min(guard, quarantine/2)
	return quarantine - lateness - firstRoundPoll
}

// watch closes f.done once the campaign of e has a result, the result is overdue, or ctx ends.
func (f *firstRound) watch(ctx context.Context, e *Elector) {
	defer close(f.done)
	limit := min(electionTime+e.access.NodeTimeout, longestSafeWait(e.access.MaxTTL, e.guard))
	for began := time.Now(); time.Since(began) < limit && e.sleep(ctx, firstRoundPoll); {
		if e.currentTerm() != nil {
			return
		}
		last, ok := errors.AsType[*redlock.RoundError](e.access.Waiting(e.lease))
		if !ok {
			continue
		}
		if errors.Is(last, redlock.ErrHeld) {
			return
		}
		if last.Remaining > 0 && errors.As(last, new(*dataset.WaitError)) {
			f.deadline.Store(int64(e.access.Clock.Now().Wall + last.Remaining + electionTime))
			return
		}
		// After timeouts or split votes, the next try may succeed.
		failed := slices.DeleteFunc(slices.Clone(last.Errs), func(n *redlock.NodeError) bool {
			return member.IsTimeout(n.Err) || errors.As(n.Err, new(*dataset.WaitError))
		})
		if e.access.Nodes.Len()-len(failed) < e.access.Nodes.Quorum() {
			return
		}
	}
}

// wait blocks until the result is known, or ctx ends.
func (f *firstRound) wait(ctx context.Context) {
	select {
	case <-f.done:
	case <-ctx.Done():
	}
}

// electedBy returns 0 unless the campaign has begun on nodes that were not voting yet. It then
// returns the wall clock's reading by which they should have elected a leader.
func (f *firstRound) electedBy() time.Duration { return time.Duration(f.deadline.Load()) }
