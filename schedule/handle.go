package schedule

import (
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// RunNow runs the job once, on request. It does not block: what comes of it is told to the
// Observer. See Scheduler.Add.
func (j *job) RunNow() error {
	s := j.scheduler
	s.mu.Lock()
	state := s.state
	s.mu.Unlock()
	switch {
	case state == made:
		return fmt.Errorf("schedule: RunNow %q: %w", j.name, invalid("the scheduler was not started"))
	case j.removed.Load():
		return fmt.Errorf("schedule: RunNow %q: %w", j.name, gocron.ErrJobNotFound)
	case !s.claiming.enter():
		return fmt.Errorf("schedule: RunNow %q: %w", j.name, errShutDown)
	}
	go j.runManual(s.clock.Now())
	return nil
}

// runManual claims and runs what RunNow asked for. It ends with the run.
func (j *job) runManual(at time.Time) {
	s := j.scheduler
	g, err := j.claimer.manual(s.claims, at, j.life())
	if err != nil {
		j.skipped(Tick{Job: j.name, At: at.UTC(), Attempt: 1, Manual: true}, err)
		s.claiming.leave()
		return
	}
	s.running.enter()
	s.claiming.leave()
	j.execute(g, make(chan error, 1))
}

// life is how long the marks of the job's ticks have to live.
func (j *job) life() time.Duration {
	next, err := j.listed(2)
	if err != nil || len(next) < 2 {
		return j.tick(time.Time{}, time.Time{}).life()
	}
	return j.tick(next[0], next[1]).life()
}

// IsRunning reports whether this replica runs the job, also on request.
func (j *job) IsRunning() (bool, error) { return j.active.Load() > 0, nil }

// Schedule is the schedule as it was given to Add.
func (j *job) Schedule() gocron.JobSchedule { return j.plan.Schedule }

// NextRun is the job's next instant; the zero time if there is none, or before Start.
func (j *job) NextRun() (time.Time, error) {
	next, err := j.NextRuns(1)
	if err != nil || len(next) == 0 {
		return time.Time{}, err
	}
	return next[0], nil
}

// NextRuns are the job's next instants, in the scheduler's location; fewer if the schedule ends.
func (j *job) NextRuns(n int) ([]time.Time, error) {
	if j.left() {
		return nil, gocron.ErrJobNotFound
	}
	if n <= 0 {
		return nil, nil
	}
	listed, err := j.listed(n)
	var next []time.Time
	for _, at := range gocronx.Split(listed, time.Time{}).All {
		next = append(next, at.In(j.scheduler.location))
	}
	return next, err
}

// LastRun is when this replica last ran a tick of the job.
func (j *job) LastRun() (time.Time, error) {
	if last := j.retired.Load(); last != nil {
		return last.run, nil
	}
	//lint:ignore SA1019 users may still call it
	return j.unlessLeft(j.Job.LastRun)
}

// LastRunStartedAt is for gocron.Job.
func (j *job) LastRunStartedAt() (time.Time, error) {
	if last := j.retired.Load(); last != nil {
		return last.started, nil
	}
	return j.unlessLeft(j.Job.LastRunStartedAt)
}

// LastRunCompletedAt is for gocron.Job.
func (j *job) LastRunCompletedAt() (time.Time, error) {
	if last := j.retired.Load(); last != nil {
		return last.completed, nil
	}
	return j.unlessLeft(j.Job.LastRunCompletedAt)
}

// left reports whether Shutdown no longer waits for gocron. Calls of gocron would only time out
// then, after a second.
func (j *job) left() bool {
	select {
	case <-j.scheduler.left:
		return true
	default:
		return false
	}
}

func (j *job) unlessLeft(ask func() (time.Time, error)) (time.Time, error) {
	if j.left() {
		return time.Time{}, gocron.ErrJobNotFound
	}
	return ask()
}
