package schedule

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A handle is the gocron.Job that Add returns. It wraps gocron's own job, and overrides the methods
// for which gocron does not have the right answer.
type handle struct {
	gocron.Job
	job     *job
	retired atomic.Pointer[lastRunTimes] // nil until the job retires
}

// lastRunTimes keeps what gocron knew of a retired job, for callers that still hold the handle.
type lastRunTimes struct{ run, started, completed time.Time }

// RunNow starts a manual run. It does not block; the Observer gets the result. See Scheduler.Add.
func (h *handle) RunNow() error {
	j, s := h.job, h.job.scheduler
	switch {
	case s.currentState() == stateNew:
		return fmt.Errorf("schedule: RunNow %q: %w", j.name, invalid("the scheduler was not started"))
	case j.isRemoved():
		return fmt.Errorf("schedule: RunNow %q: %w", j.name, gocron.ErrJobNotFound)
	case !s.claims.enter():
		return fmt.Errorf("schedule: RunNow %q: %w", j.name, errShutDown)
	}
	go j.runManual(s.clock.Now())
	return nil
}

// IsRunning reports whether a tick or a manual run of the job is in progress on this replica.
func (h *handle) IsRunning() (bool, error) { return h.job.active.Load() > 0, nil }

// Schedule returns the schedule as it was passed to Add.
func (h *handle) Schedule() gocron.JobSchedule { return h.job.spec.Schedule }

// NextRun returns the job's next scheduled time. It is zero if there is none, and before Start.
func (h *handle) NextRun() (time.Time, error) {
	next, err := h.NextRuns(1)
	if err != nil || len(next) == 0 {
		return time.Time{}, err
	}
	return next[0], nil
}

// NextRuns returns the job's next n scheduled times in the scheduler's location, or fewer if the
// schedule ends.
func (h *handle) NextRuns(n int) ([]time.Time, error) {
	if h.shutDown() {
		return nil, gocron.ErrJobNotFound
	}
	if n <= 0 {
		return nil, nil
	}
	times, err := h.runTimes(n)
	var next []time.Time
	for _, at := range gocronx.Split(times, time.Time{}).All {
		next = append(next, at.In(h.job.scheduler.location))
	}
	return next, err
}

// runTimes returns gocron's list of the job's next run times, cut off at WithStopAt.
func (h *handle) runTimes(n int) ([]time.Time, error) {
	j, s := h.job, h.job.scheduler
	times, err := h.Job.NextRuns(n)
	if h.retired.Load() != nil {
		return nil, nil
	}
	if err == nil && len(times) == 0 && s.currentState() == stateStarted && !s.clock.Synced() {
		// gocron does not start until a majority of the nodes answers. Use this machine's clock.
		times = j.spec.NextTimes(s.clock.Now(), n)
	}
	if errors.Is(err, gocron.ErrJobNotFound) && j.pastStopAt() && !j.isRemoved() {
		return nil, nil // gocron has removed the job itself
	}
	stopAt := j.spec.Bounds.StopAt
	if stopAt.IsZero() {
		return times, err
	}
	for i, at := range times {
		if !at.Before(stopAt) {
			return times[:i], err
		}
	}
	return times, err
}

// upcoming returns up to n scheduled times that are in the future. It does not ask gocron, whose
// one goroutine also fires the ticks: a scrape calls upcoming for every job.
func (h *handle) upcoming(n int) []time.Time {
	j, s := h.job, h.job.scheduler
	if s.currentState() != stateStarted {
		return nil
	}
	return nextTicks(j.spec, j.since(), s.clock.Now(), n, s.location)
}

// nextTicks returns up to n ticks that are after now and not before since, in the given zone.
func nextTicks(sp spec.Spec, since, now time.Time, n int, zone *time.Location) (next []time.Time) {
	if since.After(now) {
		now = since.Add(-1)
	}
	for _, at := range sp.NextTimes(now, n) {
		if at.Before(gocronx.Never) && sp.Includes(at) {
			next = append(next, at.In(zone))
		}
	}
	return next
}

// LastRun returns when this replica last ran a tick of the job.
func (h *handle) LastRun() (time.Time, error) {
	if last := h.retired.Load(); last != nil {
		return last.run, nil
	}
	//lint:ignore SA1019 users may still call it
	return h.askGocron(h.Job.LastRun)
}

// LastRunStartedAt implements gocron.Job.
func (h *handle) LastRunStartedAt() (time.Time, error) {
	if last := h.retired.Load(); last != nil {
		return last.started, nil
	}
	return h.askGocron(h.Job.LastRunStartedAt)
}

// LastRunCompletedAt implements gocron.Job.
func (h *handle) LastRunCompletedAt() (time.Time, error) {
	if last := h.retired.Load(); last != nil {
		return last.completed, nil
	}
	return h.askGocron(h.Job.LastRunCompletedAt)
}

// askGocron calls a method of gocron's job, unless gocron is shut down.
func (h *handle) askGocron(method func() (time.Time, error)) (time.Time, error) {
	if h.shutDown() {
		return time.Time{}, gocron.ErrJobNotFound
	}
	return method()
}

// shutDown reports whether gocron is being shut down or already is. A call to gocron would then
// only time out after a second.
func (h *handle) shutDown() bool {
	select {
	case <-h.job.scheduler.drained:
		return true
	default:
		return false
	}
}
