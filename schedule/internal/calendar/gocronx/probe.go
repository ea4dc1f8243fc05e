package gocronx

import (
	"fmt"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// probeMu is held while gocron reads a definition. gocron sorts the caller's slice of times or
// weekdays in place, and two calls of Add may share that slice.
var probeMu sync.Mutex

// Probe returns the schedule of a job definition, by adding the job to a temporary scheduler.
func Probe(
	when gocron.JobDefinition, location *time.Location, now time.Time,
) (schedule gocron.JobSchedule, err error) {
	if when == nil {
		return nil, validate.Errorf("the job definition is nil")
	}
	err = WithScratchScheduler(location, now, func(s gocron.Scheduler) error {
		j, err := s.NewJob(when, gocron.NewTask(func() {}))
		if err != nil {
			return fmt.Errorf("%w: %w", redlock.ErrInvalid, Printable(err))
		}
		schedule = j.Schedule()
		return nil
	})
	return schedule, err
}

// WithScratchScheduler calls do with a temporary scheduler. The scheduler's clock is stopped at
// now, so it runs no jobs.
func WithScratchScheduler(
	location *time.Location, now time.Time, do func(gocron.Scheduler) error,
) (err error) {
	probeMu.Lock()
	defer probeMu.Unlock()
	defer func() {
		if recover() != nil {
			err = validate.Errorf("the job definition is incomplete: gocron cannot read it")
		}
	}()
	s, err := gocron.NewScheduler(gocron.WithLocation(location),
		gocron.WithClock(clockwork.NewFakeClockAt(now)))
	if err != nil {
		return err
	}
	defer func() { _ = s.Shutdown() }()
	return do(s)
}
