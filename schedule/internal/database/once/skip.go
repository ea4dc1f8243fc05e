package once

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/redlock"
)

// Skip waits up to skipPatience for a run in progress, with skipPause between two tries.
const skipPatience, skipPause = 5 * time.Second, 100 * time.Millisecond

// Skip gives up the due ticks up to and including the given time. It keeps further runs from
// starting, and waits for a run in progress to end. It fails if that takes longer than about
// skipPatience, or if ctx ends.
func (j *Job) Skip(ctx context.Context, through time.Time) error {
	defer j.alarm.ring()
	through = clock.Earlier(through, j.now().Add(-j.config.Delay))
	var hold *redlock.Lock
	var from, to Checkpoint
	for began := time.Now(); ; {
		c, err := j.load(ctx)
		p := j.plan()
		switch {
		case err != nil:
			return err
		case c.equal(to):
			// The call of j.move in the previous iteration returned an error, but its transaction
			// has committed. So the ticks are given up, and Skip must still report them.
			j.reportSkipped(p.oldest(from), p.ended(from), p.ended(to))
			return nil
		case p.oldest(c).After(through):
			return nil
		}
		// Hold the claim lock, so that no further run starts. In a backlog, the next run would
		// otherwise begin as soon as the last has ended, and Skip would never get its turn. If Skip
		// cannot get the lock, as while Redis is down, it continues without the lock.
		if hold == nil {
			hold, _ = j.config.Claimer.HoldClaims(ctx)
			if hold != nil {
				defer hold.Unlock(context.WithoutCancel(ctx))
			}
		}
		last := clock.Later(p.oldest(c), p.lastTime(through))
		from = c
		to = p.keepBackfill(c, p.past(last), j.now())
		if err = j.move(ctx, from, to, "Skip"); err == nil {
			j.reportSkipped(p.oldest(from), p.ended(from), p.ended(to))
			return nil
		}
		if time.Since(began) >= skipPatience || !clock.Sleep(ctx, skipPause) {
			return fmt.Errorf("%w (if a run is in progress, cancel it; calling Skip again is safe)", err)
		}
	}
}

// reportSkipped warns, and stores on the nodes, that the ticks from first through last were given
// up. The argument from is the start of the first tick's period.
func (j *Job) reportSkipped(first, from, last time.Time) {
	defer j.reportGivenUp(first, last)
	j.warn("schedule: owed ticks given up by Skip; no run covers their periods",
		"first", first, "from", from, "through", last)
}
