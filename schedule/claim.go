package schedule

import (
	"context"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
)

// claimOnTime claims a tick that is due, unless the tick is left for a catch-up run.
func (j *job) claimOnTime(ctx context.Context, t claim.Tick) (*claim.Grant, error) {
	if j.recovery.YieldsToRequest(ctx) {
		return nil, &claim.Error{Kind: ErrTickUndecided, Job: j.name, At: t.At, Cause: redlock.ErrHeld,
			Detail: "left for a catch-up run, because a manual run or a rerun is in progress"}
	}
	return j.claimer.Claim(ctx, t)
}
