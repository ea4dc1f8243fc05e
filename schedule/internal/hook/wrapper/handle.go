package wrapper

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A lockedHandle is the gocron.Job that a lockedScheduler hands out. Like gocron's own, it stays
// valid after Update, and after a OneTimeJob has finished. gocron no longer has such a job, so the
// handle then answers by itself.
type lockedHandle struct {
	gocron.Job
	job *lockedJob // as of the handle's creation
}

// current returns the job that has the handle's ID now.
func (h *lockedHandle) current() *lockedJob {
	return cmp.Or(h.job.scheduler.table.byID(h.ID()), h.job)
}

// isFinished reports whether gocron's error means that the job was removed as finished. gocron
// itself removes a job with limited runs, so users expect the error there.
func (h *lockedHandle) isFinished(err error) bool {
	return errors.Is(err, gocron.ErrJobNotFound) && h.job.isFinished() && !h.job.LimitedRuns
}

// RunNow implements gocron.Job.
func (h *lockedHandle) RunNow() error {
	j := h.current()
	switch {
	case j.Local:
		return h.Job.RunNow()
	case j.enter():
		defer j.leave()
		return j.runNow(h.Job)
	case j.LimitedRuns:
		return gocron.ErrJobNotFound
	}
	return j.runAgain()
}

// IsRunning implements gocron.Job.
func (h *lockedHandle) IsRunning() (bool, error) {
	running, err := h.Job.IsRunning()
	if h.isFinished(err) {
		return false, nil
	}
	return running, err
}

// LastRun implements gocron.Job.
func (h *lockedHandle) LastRun() (time.Time, error) {
	began, _ := h.job.lastRun.times()
	//lint:ignore SA1019 the method is part of gocron.Job
	return h.timeOr(h.Job.LastRun, began)
}

// LastRunStartedAt implements gocron.Job.
func (h *lockedHandle) LastRunStartedAt() (time.Time, error) {
	began, _ := h.job.lastRun.times()
	return h.timeOr(h.Job.LastRunStartedAt, began)
}

// LastRunCompletedAt implements gocron.Job.
func (h *lockedHandle) LastRunCompletedAt() (time.Time, error) {
	_, ended := h.job.lastRun.times()
	return h.timeOr(h.Job.LastRunCompletedAt, ended)
}

// Schedule implements gocron.Job. gocron can have another definition than the user's.
func (h *lockedHandle) Schedule() gocron.JobSchedule { return h.job.Schedule }

// NextRun implements gocron.Job.
func (h *lockedHandle) NextRun() (time.Time, error) {
	next, err := h.timeOr(h.Job.NextRun, time.Time{})
	return h.inLocation(next), err
}

// NextRuns implements gocron.Job.
func (h *lockedHandle) NextRuns(n int) ([]time.Time, error) {
	times, err := h.Job.NextRuns(n)
	if h.isFinished(err) {
		return nil, nil
	}
	for i, t := range times {
		times[i] = h.inLocation(t)
	}
	return times, err
}

// timeOr returns the result of ask, or the given time if the job has finished.
func (h *lockedHandle) timeOr(ask func() (time.Time, error), finished time.Time) (time.Time, error) {
	t, err := ask()
	if h.isFinished(err) {
		return finished, nil
	}
	return t, err
}

// inLocation hides the zones that only serve gocron: UTC for an aligned job, and an artificial one
// for the hour that autumn repeats.
func (h *lockedHandle) inLocation(t time.Time) time.Time {
	j := h.current()
	hasUsersZones := j.Local || j.isOneTime() || j.hasOwnCron()
	if t.IsZero() || hasUsersZones {
		return t
	}
	return t.In(j.shownZone(j.scheduler.traits))
}

// A runSpan holds the times of a job's latest run on this replica.
type runSpan struct {
	mu           sync.Mutex // guards the fields below
	began, ended time.Time
}

func (r *runSpan) begin(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = now
}

func (r *runSpan) end(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = now
}

func (r *runSpan) times() (began, ended time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.began, r.ended
}
