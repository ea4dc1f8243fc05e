package claim

import (
	"context"
	"errors"

	"github.com/quorumlock/quorumlock/schedule/internal/roster"
)

// ErrTurnCanceled means that this replica stopped, or no longer has the job, while other replicas
// had their turn for the tick. This replica has not tried to run the tick, so it has nothing to
// report.
var ErrTurnCanceled = errors.New("schedule: stopped while other replicas had their turn")

// AwaitTurn blocks while other replicas have the first right to a tick that is due, or until ctx
// ends. It returns an error that matches ErrTickTaken if one of them has taken the tick. Otherwise
// the caller should call Claim. See package roster.
func (c *Claimer) AwaitTurn(ctx context.Context, t Tick) error {
	arrivals.Add(1)
	seen := c.Rank.AwaitTurn(ctx, t.ID(), t.TimeLeft(c.Now()))
	if wait := c.slowDelayLeft(t); seen.Owner == "" && wait > 0 {
		c.sleep(ctx, wait)
	}
	// Suppose that a replica stops just as 03:00 is due. A peer will run the tick, so there is
	// nothing to report. A replica without peers goes on to Claim, whose error says that the tick
	// has not run.
	if seen.Owner == "" && ctx.Err() != nil && c.Rank.HasPeers() {
		return ErrTurnCanceled
	}
	return c.sightingError(t, seen)
}

// sightingError returns an error that matches ErrTickTaken if seen shows that the tick is taken.
//
// The record of this replica's abandoned commit does not count. After such a commit, the tick may
// be waiting for a slot again, and this replica may be the only one that can start the tick. If
// this replica gave up because of its own record, the tick would not run on time.
func (c *Claimer) sightingError(t Tick, seen roster.Sighting) error {
	if seen.Owner == "" || c.IsAbandoned(seen.Owner) {
		return nil
	}
	return c.takenError(t, seen.Owner, seen.State)
}
