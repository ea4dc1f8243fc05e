package elector

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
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

// watch closes f.done once the campaign of e has a result, or ctx ends.
func (f *firstRound) watch(ctx context.Context, e *Elector) {
	defer close(f.done)
	limit := electionTime + e.access.NodeTimeout
	for began := time.Now(); time.Since(began) < limit && e.sleep(ctx, firstRoundPoll); {
		if e.currentTerm() != nil {
			return
		}
		var last *redlock.RoundError
		if !errors.As(e.access.Waiting(e.lease), &last) {
			continue
		}
		if errors.Is(last, redlock.ErrHeld) {
			return
		}
		if last.Remaining > 0 && errors.As(last, new(*quorum.WaitError)) {
			f.deadline.Store(int64(e.access.Clock.Now().Wall + last.Remaining + electionTime))
			return
		}
		// After timeouts or split votes, the next try may succeed.
		failed := slices.DeleteFunc(slices.Clone(last.Errs), func(n *redlock.NodeError) bool {
			return quorum.NoAnswerInTime(n.Err) || errors.As(n.Err, new(*quorum.WaitError))
		})
		if e.access.Engine.Nodes()-len(failed) < e.access.Engine.Quorum() {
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
