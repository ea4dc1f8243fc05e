package claim

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/roster"
)

// ErrTurnCanceled means that a replica stopped, or lost the job, while the tick was left to others.
// It has not tried to run the tick, so there is nothing to report.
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
	if seen.Owner == "" && ctx.Err() != nil && c.Rank.HasPeers() {
		return ErrTurnCanceled
	}
	return c.sightingError(t, seen)
}

// maxSlowDelay bounds the delay of a slow replica. Like a sixth of a tick's time, it is longer than
// the turn after which the next replica claims the tick.
const maxSlowDelay = 300 * time.Millisecond

// slowDelayLeft returns how much longer this replica lets a peer go first, because its own claim
// and commit would not end in the tick's time. Its locks would then block the next ticks on all
// replicas. The peers may be just as slow, so the delay always leaves time for one round.
func (c *Claimer) slowDelayLeft(t Tick) time.Duration {
	total, round := t.TimeLeft(t.local), c.pace.round()
	delay := min(total/6, maxSlowDelay)
	if 2*round <= total || delay+round >= total || !c.Rank.HasPeers() {
		return 0
	}
	return delay - max(c.Now().Sub(t.local), 0)
}

// sightingError returns an error that matches ErrTickTaken if seen shows that, and otherwise nil.
func (c *Claimer) sightingError(t Tick, seen roster.Sighting) error {
	if seen.Owner == "" || c.IsAbandoned(seen.Owner) {
		return nil
	}
	return c.takenError(t, seen.Owner, seen.State)
}
