package recovery

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/control"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// A run under OverlapAllow holds no lock, so nothing shows that its replica has died. Such a run is
// overdue, and counts as lost, if it has no result although it must have ended. A run must have
// ended soon after a Cancel, or after the longest time that its timeout allows. With a timeout of
// 20 minutes, a run of 01:00 without a result is overdue shortly after 01:20.

// closeOverdueRuns closes the overdue runs under OverlapAllow as lost, and reports them. It returns
// when to check again, or the zero time if no run will become overdue.
func (j *Job) closeOverdueRuns(ctx context.Context, r ledger.Snapshot, now time.Time) time.Time {
	overdue, next := j.overdueRuns(r, now)
	if len(overdue) == 0 || j.Host.Removed() {
		return next
	}
	retry := now.Add(minRescanInterval)
	if !j.confirmed() || !j.Host.BeginClaim() { // the row may be deleted, or the replica shuts down
		return retry
	}
	defer j.Host.EndClaim()
	late := j.Claimer.ClaimLate(ctx, overdue[len(overdue)-1].Tick, claim.CanWait)
	if late == nil {
		return retry
	}
	defer late.Release()
	r, err := late.ReadJob(ctx)
	overdue, next = j.overdueRuns(r, now)
	if err != nil || len(overdue) == 0 { // a result or a report may have come before the claim
		return retry
	}
	if !late.CloseLost(context.WithoutCancel(ctx), claimTicks(overdue)) {
		return retry
	}
	j.Host.Report(j.newReport(ErrTickLost, overdue).withRequest(r))
	return next
}

// overdueRuns returns the runs that hold no run lock and should have stored a result by now, oldest
// first. next is when the next such run becomes overdue, or the zero time.
func (j *Job) overdueRuns(r ledger.Snapshot, now time.Time) (overdue []pastTick, next time.Time) {
	cancel := r.Cancel()
	for _, run := range r.UnlockedRuns() {
		var end time.Time
		if j.MaxRunTime > 0 { // a token is the time of the claim, give or take MaxTTL
			began := clock.Later(run.At, time.UnixMicro(int64(run.Token)))
			end = began.Add(j.MaxRunTime + j.access.MaxTTL)
		}
		// seen is when the run's replica must have polled the cancel record.
		seen := time.UnixMilli(cancel.Expires).Add(control.PollInterval - jobcommand.ControlTTL)
		if cancel.Cancels(run.Token) && (end.IsZero() || seen.Before(end)) {
			end = seen
		}
		switch due := end.Add(lostDelay); {
		case end.IsZero(): // without a timeout or Cancel, the run may last for ever
		case !now.Before(due):
			overdue = append(overdue, pastTick{Tick: j.Ticks.UnscheduledTick(run.At, j.recordTTL(now))})
		case next.IsZero() || due.Before(next): // a catch-up of 01:00 can begin after the run of 02:00
			next = due
		}
	}
	return overdue, next
}
