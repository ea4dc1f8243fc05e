package locker

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

// A Scheduler's dispatcher makes the same claims for manual runs, but not with this code. It first
// checks the job's row and checkpoint, and then starts the run itself. Here gocron starts it.

// A PauseRule says whether a pause stops a manual run.
type PauseRule int

// The values of PauseRule.
const (
	ObeyPause PauseRule = iota
	IgnorePause
)

// ClaimManual claims a run that only this replica knows of. It does not wait for another run.
func (c *Claims) ClaimManual(ctx context.Context, j Job, pause PauseRule) (*runs.Task, error) {
	req := claim.NewManualRequest(j.Key.Name, c.config.Now())
	t := c.requestTick(j, req)
	t.ObeysPause = pause == ObeyPause
	g, err := j.claimer.ClaimManual(ctx, req, t)
	if err != nil {
		return nil, err
	}
	return c.open(j, g), nil
}

// ClaimRequest claims the run of Trigger or Rerun. Usually another replica has it after an error,
// and otherwise the operator gets an error too.
func (c *Claims) ClaimRequest(
	ctx context.Context, j Job, req jobscript.Control,
) (*runs.Task, error) {
	stopped := func() bool { return ctx.Err() != nil }
	g, err := j.claimer.ClaimRequest(ctx, req, c.requestTick(j, req), stopped)
	c.tickLog.Request(req, err)
	if t := c.tracker.find(j.Key); t != nil {
		t.Watch() // whichever replica has the run may die
	}
	if err != nil {
		return nil, err
	}
	return c.open(j, g), nil
}

// requestTick returns the tick of a request. Every claim stores the settings of the job's ticks on
// the nodes, so a request must have the same.
func (c *Claims) requestTick(j Job, req jobscript.Control) claim.Tick {
	var first [2]time.Time // without times, the defaults apply
	times := j.CachedTimes(c.config.Now())
	copy(first[:], times.All)
	if afterNext := times.AfterNext(); !afterNext.IsZero() {
		first = [2]time.Time{times.Next, afterNext}
	}
	stored := j.Spec
	if t := c.tracker.find(j.Key); t != nil && !t.hasBegun() {
		stored.Bounds.StartAt = j.policy.Start // so the job's ticks do not count from this run on
	}
	ticks := j.templateFor(stored.Description(), first[0], first[1])
	return ticks.RequestTick(req, ticks.Tick(first[0], first[1]).RecordTTL())
}

// serve implements control.Host.Serve.
func (r *tracker) serve(req jobscript.Control) (taken bool) {
	t := r.find(Key{Name: req.Job})
	switch {
	case t == nil:
	case req.Kind == jobscript.ControlDrop:
		t.ScanSoon() // the scan finds the record, and closes the ticks
	default:
		t.Watch() // the run may have no replica left to end it
	}
	if req.Kind == jobscript.ControlRun || req.Kind == jobscript.ControlRerun {
		return r.starter.OfferRequest(req)
	}
	return true
}
