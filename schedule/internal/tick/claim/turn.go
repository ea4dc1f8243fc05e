package claim

import (
	"context"
	"errors"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
)

// ErrTurnCanceled means that this replica stopped, or no longer has the job, while other replicas
// had their turn for the tick. This replica has not tried to run the tick, so it has nothing to
// report.
var ErrTurnCanceled = errors.New("schedule: stopped while other replicas had their turn")

// AwaitTurn waits until it is this replica's turn to claim a tick that is due, or until ctx ends.
// Replicas that rank higher for the tick go first; see package roster. The error matches
// ErrTickTaken if another replica has taken the tick, and can be ErrTurnCanceled if ctx has ended.
// If the error is nil, the caller should call Claim.
func (c *Claimer) AwaitTurn(ctx context.Context, t Tick) error {
	arrivals.Add(1)
	seen := c.Rank.AwaitTurn(ctx, t.ID(), t.TimeLeft(c.Now()))
	if wait := c.slowDelayLeft(t); seen.Owner == "" && wait > 0 {
		c.sleep(ctx, wait)
	}
	// Suppose that this replica stops just as 03:00 is due. If it has peers, a peer will run the
	// tick, so the result is ErrTurnCanceled, which is not reported. Without peers, the result is
	// nil. The caller then calls Claim, which fails, and reports that the tick has not run.
	if seen.Owner == "" && ctx.Err() != nil && c.Rank.HasPeers() {
		return ErrTurnCanceled
	}
	return c.sightingError(t, seen)
}

// sightingError returns an error that matches ErrTickTaken if seen shows that the tick is taken.
//
// A record does not count if this replica wrote it, but did not start the tick. Suppose that this
// replica's commit of 03:00 is not confirmed, and that the tick later queues for a slot again. A
// check then finds the record of that commit, which may block all other replicas. If this replica
// gave up because of its own record, the tick would not run on time.
func (c *Claimer) sightingError(t Tick, seen roster.Sighting) error {
	if seen.Owner == "" || c.IsAbandoned(seen.Owner) {
		return nil
	}
	return c.takenError(t, seen.Owner, seen.State)
}
