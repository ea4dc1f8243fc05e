package schedule

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/database/source"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// minPause is the shortest pause between two tries of a tick.
const minPause = time.Second

// claimOnTime claims a tick that needs no slot. The tick of a row tries again if the Source has
// failed, or if its answer has expired.
func (j *job) claimOnTime(ctx context.Context, t claim.Tick) (*claim.Grant, error) {
	for {
		g, err := j.claimNow(ctx, t)
		if !errors.As(err, new(rereadError)) || claim.IsFinal(err) || !j.pauseClaim(ctx, t, minPause) {
			return g, err
		}
	}
}

// pauseClaim waits for d. It returns false if t would have no time left, or if ctx ends.
func (j *job) pauseClaim(ctx context.Context, t claim.Tick, d time.Duration) bool {
	return t.TimeLeft(j.claimer.Now()) > d && clock.Sleep(ctx, d)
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

// errRowChanged ends a claim whose job was replaced or deleted. It is not reported.
var errRowChanged = errors.New("schedule: the job's row has changed")

// A rereadError ends one try to claim the tick of a row. The next try reads the row again.
type rereadError struct{ err error }

func (e rereadError) Error() string { return e.err.Error() }
func (e rereadError) Unwrap() error { return e.err }

// claimRow reads the job's row, and claims the tick while that answer is valid.
func (j *job) claimRow(ctx context.Context, t claim.Tick) (*claim.Grant, error) {
	left := t.TimeLeft(j.claimer.Now())
	inTime, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	policy := source.WaitInOutage
	if t.InSlot { // a source that hangs must not keep the slots from the jobs of Add
		policy = source.FailInOutage
	}
	validUntil, err := j.row.source.Await(inTime, j.name, policy)
	switch {
	case j.isRemoved():
		return nil, errRowChanged
	case err != nil:
		j.row.unseen.Store(true)
		if inTime.Err() == nil || left >= minPause { // otherwise the source had no time to answer
			j.claimer.Causes.Note(t.At, ledger.CauseSource)
		}
		return nil, rereadError{&claim.Error{Kind: ErrTickUndecided, Job: j.name, At: t.At,
			Cause: claim.SourceError{Err: err}}}
	}
	j.recovery.Row.Confirm(t.At)
	valid, cancel := context.WithDeadline(ctx, validUntil)
	defer cancel()
	g, err := j.claimer.Claim(valid, t)
	if errors.Is(err, ErrTickUndecided) && valid.Err() != nil {
		err = rereadError{err}
	}
	return g, err
}
