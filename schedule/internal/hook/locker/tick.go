package locker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

// maxWaitPoll is the longest time between two claims of a tick that waits for a run.
const maxWaitPoll = time.Second

// ClaimTick claims the tick that is due, given the job's run times. It reports a failure to the
// log and the Observer.
func (c *Claims) ClaimTick(ctx context.Context, j Job, times gocronx.RunTimes) (*runs.Task, error) {
	tracked := c.tracker.track(j, times)
	t := j.dueTick(times)
	g, err := c.claimDue(ctx, j, tracked, t)
	if err == nil || errors.Is(err, claim.ErrTickTaken) {
		c.tickLog.Decided(times.Due)
		j.claimer.Causes.Decided()
	}
	if j.policy.OnlyRecorded {
		tracked.Watch() // the schedule may not have predicted this run
	}
	if err != nil {
		tick := runs.Tick{Job: j.Key.Name, At: t.At.UTC(), Attempt: 1, Local: tracked.Spec.Local(t.At),
			Offset: j.localOffset(times), OneTime: tracked.Spec.IsOneTime()}
		c.runner.Reporter.NotRun(j.claimer, tick, err)
		return nil, err
	}
	return c.open(j, g), nil
}

// Dropped leaves the tick that is due to the scans. They then check it even if the nodes lose their
// data, and even if gocron fires the job no more.
func (c *Claims) Dropped(j Job, times gocronx.RunTimes) {
	c.tracker.track(j, times).Claimed(j.dueTick(times).At, claim.ErrTickUndecided)
}

// claimDue claims a tick that gocron has fired, and passes the result to the scans.
func (c *Claims) claimDue(
	ctx context.Context, j Job, tracked *trackedJob, t claim.Tick,
) (*claim.Grant, error) {
	t.EndsIfForgotten = j.policy.LongGrace || j.policy.Repeats
	if j.policy.Queued && j.policy.Grace == 0 { // an outage must not block gocron's queue for long
		t.MaxClaimTime = spec.MaxDefaultGrace
	}
	calledLate := t.TimeLeft(c.config.Now()) < 0
	defer tracked.Claiming(t.At)()
	g, err := c.claimAfterRun(ctx, j, t)
	tracked.Claimed(t.At, err)
	if calledLate && errors.Is(err, claim.ErrTickTooLate) {
		return nil, fmt.Errorf("%w. gocron started the run too late; with gocron.LimitModeWait,"+
			" raise the limit; a longer WithGrace helps only until the job's next tick", err)
	}
	return g, err
}

// claimAfterRun claims a tick. With Policy.WaitsForRun, it skips the tick for a run in progress only
// when its time is nearly up. OverlapWait leaves such a tick to the scans, but they cannot follow
// every schedule that gocron has.
func (c *Claims) claimAfterRun(ctx context.Context, j Job, t claim.Tick) (*claim.Grant, error) {
	poll := min(maxWaitPoll, t.TimeLeft(c.config.Now())/10)
	for {
		t.WaitsForRun = j.policy.WaitsForRun && poll > 0 && t.TimeLeft(c.config.Now()) > 2*poll
		g, err := j.claimer.Claim(ctx, t)
		if !errors.Is(err, claim.ErrTickWaits) || !clock.Sleep(ctx, poll) {
			return g, err
		}
	}
}
