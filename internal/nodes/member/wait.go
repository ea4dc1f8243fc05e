package member

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// ErrCutOff is the result of a wait that was cut off.
var ErrCutOff = errors.New("quorum: the wait was cut off")

// Await is how a client waits for a round. It returns nil when done is closed, ErrCutOff when
// cutoff fires, and another error if ctx ends or the group is stopped. The round goes on anyway.
//
// cutoff keeps a silent minority from delaying the caller. It may be nil, because each request gets
// an answer or an error by its own deadline.
func (g *Group) Await(ctx context.Context, done <-chan struct{}, cutoff <-chan time.Time) error {
	select {
	case <-done:
		return nil
	case <-cutoff:
		return ErrCutOff
	case <-ctx.Done():
		return ctx.Err()
	case <-g.stopped:
		return ErrStopped
	}
}

// MinorityCutoff returns a channel that fires when the rest of a minority wait has passed, or nil
// if that wait is not limited; see [timing.Limits.ForMinority].
func MinorityCutoff(left time.Duration, limited bool) <-chan time.Time {
	if !limited {
		return nil
	}
	return time.After(clock.TimerDelay(left))
}

// TimeoutErrs returns the errors of nodes that have not answered in time.
func (g *Group) TimeoutErrs(nodes vote.Set) (errs []NodeErr) {
	for i := range g.members {
		if nodes.Has(i) {
			errs = append(errs, NodeErr{Node: i, Err: g.TimeoutErr(i)})
		}
	}
	return errs
}
