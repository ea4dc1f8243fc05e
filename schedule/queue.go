package schedule

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/database/source"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

const (
	// maxUndecidedPause is the longest pause before an undecided tick asks for a slot again.
	maxUndecidedPause = 16 * time.Second
	// sourceRetryPeriod is the time between two reads of a row that could not be read.
	sourceRetryPeriod = 4 * time.Second
	// maxYields is how often a tick gives way to a reservation, whose replica may keep failing.
	maxYields = 2
)

// A queuedTick is a due tick that needs a slot. While it waits, it holds no lock and has written
// nothing. It gives its slot back whenever it cannot start, unless its commit is unfinished.
//
// If it always kept the slot, one row that cannot be read would take every slot that becomes free.
// A tick that waited after its claim would die with its replica, and could not move to an idle one.
type queuedTick struct {
	tick    claim.Tick
	job     *job
	pool    *slots.Pool
	running *runs.Running

	undecided int       // tries that the nodes could not decide
	yields    int       // tries that met another replica's reservation
	readAt    time.Time // when awaitSource last read the row
}

// claimInSlot waits for a slot and claims the tick, until the tick is decided or its time is up.
func (q *queuedTick) claimInSlot(ctx context.Context) (*claim.Grant, error) {
	for pause := minPause; ; {
		g, err := q.try(ctx)
		switch {
		case errors.Is(err, claim.ErrRunEnded):
		case errors.Is(err, claim.ErrReserved):
			q.yields++
			if !clock.Sleep(ctx, claim.ReservationTTL) {
				return nil, claim.ErrTurnCanceled
			}
		case claim.IsFinal(err):
			return g, err
		case errors.As(err, new(rereadError)):
			if !q.awaitSource(ctx) {
				return nil, err
			}
			q.pool.Gather()
		case q.job.pauseClaim(ctx, q.tick, pause):
			q.undecided++
			pause = min(2*pause, maxUndecidedPause)
		default:
			return nil, err
		}
	}
}

// try claims the tick once. A tick that meets this replica's own run takes no slot: if it waited,
// it would be missed and not skipped.
func (q *queuedTick) try(ctx context.Context) (g *claim.Grant, err error) {
	j, t := q.job, q.tick
	t.InSlot = true
	if lock := q.running.HeldLock(j.name); lock != nil && !j.claimer.AllowOverlap {
		t.OwnRun = lock
		return j.claimNow(ctx, t)
	}
	// A tick can stay undecided for its whole Grace, as while a node is down.
	slot, err := j.claimer.AwaitSlot(ctx, q.pool, t, q.undecided > 1)
	if err != nil {
		return nil, err
	}
	if g, err = q.reserveAndClaim(ctx, t); err != nil {
		slot.Release()
		return nil, err
	}
	g.Slot = slot
	return g, nil
}

// reserveAndClaim lets only one of the replicas that have queued a tick read its row.
func (q *queuedTick) reserveAndClaim(ctx context.Context, t claim.Tick) (*claim.Grant, error) {
	if q.job.row != nil && q.yields < maxYields {
		free, err := q.job.claimer.Reserve(ctx, t)
		if err != nil {
			return nil, err
		}
		defer free()
	}
	return q.job.claimNow(ctx, t)
}

// awaitSource reports whether the job's row could be read while the tick had time left. All ticks
// try at the same moments, so that they share a lookup and return to the queue together.
func (q *queuedTick) awaitSource(ctx context.Context) bool {
	j := q.job
	ctx, cancel := context.WithTimeout(ctx, q.tick.TimeLeft(j.claimer.Now()))
	defer cancel()
	// The first read is immediate, because the failure may have been that of another row.
	for pause := time.Until(q.readAt.Add(minPause)); clock.Sleep(ctx, clock.TimerDelay(pause)); {
		q.readAt = time.Now()
		if _, err := j.row.source.Await(ctx, j.name, source.WaitInOutage); err == nil {
			return true
		}
		period := sourceRetryPeriod
		if q.tick.TimeLeft(j.claimer.Now()) < 2*period {
			period = minPause
		}
		pause = time.Until(time.Now().Truncate(period).Add(period))
	}
	return false
}
