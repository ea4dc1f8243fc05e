package schedule

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/slots"
)

// The bounds of the pause before an undecided tick asks for a slot again.
const minSlotPause, maxSlotPause = time.Second, 16 * time.Second

// claimOnTime claims a tick that is due. With needsSlot, it first waits for a slot, during which it
// holds no lock and has written nothing.
//
// A tick can stay undecided for its whole Grace, as while a node is down. So it gives its slot
// back, and tries again behind all ticks that become due within that Grace. The tick of a row also
// tries again if the Source has failed, or if its answer has expired.
func (j *job) claimOnTime(
	ctx context.Context, t claim.Tick, needsSlot bool,
) (g *claim.Grant, err error) {
	if err := j.claimer.AwaitTurn(ctx, t); err != nil {
		return nil, err
	}
	t.InSlot = needsSlot
	for place, pause := t.At, minSlotPause; ; pause = min(2*pause, maxSlotPause) {
		var slot *slots.Slot
		if needsSlot {
			if slot, err = j.takeSlot(ctx, t, place); err != nil {
				return nil, err
			}
		}
		if g, err = j.claimNow(ctx, t); err == nil {
			g.Slot = slot
			return g, nil
		}
		slot.Release()
		if !needsSlot {
			pause = minSlotPause
		}
		again := needsSlot && errors.Is(err, ErrTickUndecided) || errors.As(err, new(rereadError))
		if !again || errors.Is(err, redlock.ErrClosed) || errors.As(err, new(claim.ForgottenError)) ||
			t.TimeLeft(j.scheduler.clock.Now()) <= pause || !claim.Sleep(ctx, pause) {
			return nil, err
		}
		place = t.At.Add(t.Grace)
	}
}

// claimNow claims a tick, unless the tick is left for a catch-up run.
func (j *job) claimNow(ctx context.Context, t claim.Tick) (*claim.Grant, error) {
	if j.recovery.YieldsToRequest(ctx) {
		return nil, &claim.Error{Kind: ErrTickUndecided, Job: j.name, At: t.At, Cause: redlock.ErrHeld,
			Detail: "left for a catch-up run, because a manual run or a rerun is in progress"}
	}
	if j.row != nil {
		return j.claimRow(ctx, t)
	}
	return j.claimer.Claim(ctx, t)
}

// takeSlot waits for a slot. A tick that meets this replica's own run shares the slot of that run,
// because the run lock keeps the two apart. If it waited, it would be missed and not skipped.
func (j *job) takeSlot(ctx context.Context, t claim.Tick, place time.Time) (*slots.Slot, error) {
	run := j.newestRun.Load()
	if run != nil && run.Lock != nil && run.Lock.Remaining() > 0 && run.Slot.Share() {
		return run.Slot, nil
	}
	return j.claimer.AwaitSlot(ctx, j.scheduler.slots, t, place)
}

// occupySlot records that a run starts. Under gocron's limit, ticks and manual runs do not wait for
// a slot, but the other runs must count them.
func (j *job) occupySlot(g *claim.Grant) {
	if s := j.scheduler; g.Slot == nil && s.slots.Limited() && !s.ticksWait {
		g.Slot = s.slots.Occupy()
	}
	if g.Slot != nil {
		j.newestRun.Store(g)
	}
}

// releaseSlot records that a run has ended.
func (j *job) releaseSlot(g *claim.Grant) {
	j.newestRun.CompareAndSwap(g, nil)
	g.Slot.Release()
}
