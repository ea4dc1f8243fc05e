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

// claimOnTime claims a tick that is due. With a pool, it first waits for a slot, during which it
// holds no lock and has written nothing.
//
// A tick can stay undecided for its whole Grace, as while a node is down. So it gives its slot
// back, and tries again behind all ticks that become due within that Grace. The tick of a row also
// tries again if the Source has failed, or if its answer has expired.
func (j *job) claimOnTime(
	ctx context.Context, t claim.Tick, pool *slots.Pool,
) (g *claim.Grant, err error) {
	if err := j.claimer.AwaitTurn(ctx, t); err != nil {
		return nil, err
	}
	t.InSlot = pool != nil
	for place, pause := t.At, minSlotPause; ; pause = min(2*pause, maxSlotPause) {
		var slot *slots.Slot
		if t.InSlot {
			if slot, err = j.takeSlot(ctx, pool, t, place); err != nil {
				return nil, err
			}
		}
		if g, err = j.claimNow(ctx, t); err == nil {
			g.Slot = slot
			return g, nil
		}
		slot.Release()
		if !t.InSlot {
			pause = minSlotPause
		}
		again := t.InSlot && errors.Is(err, ErrTickUndecided) || errors.As(err, new(rereadError))
		if !again || errors.Is(err, redlock.ErrClosed) || errors.As(err, new(claim.ForgottenError)) ||
			t.TimeLeft(j.claimer.Now()) <= pause || !claim.Sleep(ctx, pause) {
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
func (j *job) takeSlot(
	ctx context.Context, pool *slots.Pool, t claim.Tick, place time.Time,
) (*slots.Slot, error) {
	run := j.newestRun.Load()
	if run != nil && run.Lock != nil && run.Lock.Remaining() > 0 && run.Slot.Share() {
		return run.Slot, nil
	}
	return j.claimer.AwaitSlot(ctx, pool, t, place)
}

// errRowChanged ends a claim whose job was replaced or deleted. It is not reported.
var errRowChanged = errors.New("schedule: the job's row has changed")

// A rereadError ends one try to claim the tick of a row. The next try reads the row again.
type rereadError struct{ error }

func (e rereadError) Unwrap() error { return e.error }

// claimRow reads the job's row, and claims the tick while that answer is valid.
func (j *job) claimRow(ctx context.Context, t claim.Tick) (*claim.Grant, error) {
	inTime, cancel := context.WithTimeout(ctx, t.TimeLeft(j.claimer.Now()))
	defer cancel()
	// A source that hangs must not keep the slots from the jobs of Add.
	validUntil, err := j.row.source.Await(inTime, j.name, t.InSlot)
	switch {
	case j.isRemoved():
		return nil, errRowChanged
	case err != nil:
		j.row.unseen.Store(true)
		return nil, rereadError{&claim.Error{Kind: ErrTickUndecided, Job: j.name, At: t.At, Cause: err}}
	}
	valid, cancel := context.WithDeadline(ctx, validUntil)
	defer cancel()
	g, err := j.claimer.Claim(valid, t)
	if errors.Is(err, ErrTickUndecided) && valid.Err() != nil {
		err = rereadError{err}
	}
	return g, err
}
