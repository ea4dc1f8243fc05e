package schedule

import (
	"fmt"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/redlock"
)

// probing is held while gocron reads a definition, because it sorts the caller's slice of times or
// weekdays in place, and two calls of Add may share one.
var probing sync.Mutex

// probe returns the schedule that gocron makes of a definition.
func probe(
	when gocron.JobDefinition, location *time.Location, now time.Time,
) (shown gocron.JobSchedule, err error) {
	err = onScratch(when, location, now, func(_ gocron.Scheduler, j gocron.Job) error {
		shown = j.Schedule()
		return nil
	})
	return shown, err
}

// firstFrom returns the first instant of a definition that is not before from.
func firstFrom(
	when gocron.JobDefinition, location *time.Location, from time.Time,
	policy gocron.DaylightSavingsTimePolicy,
) (first time.Time, err error) {
	err = onScratch(when, location, from.Add(-1), func(s gocron.Scheduler, j gocron.Job) error {
		s.Start()
		first, err = j.NextRun()
		return err
	}, gocron.WithDaylightSavingsTimePolicy(policy))
	return first, err
}

// onScratch gives a definition to a scheduler that is thrown away afterwards, and lets look inspect
// the job.
func onScratch(
	when gocron.JobDefinition, location *time.Location, now time.Time,
	look func(gocron.Scheduler, gocron.Job) error, opts ...gocron.JobOption,
) error {
	if when == nil {
		return invalid("the job definition is nil")
	}
	return withScratch(location, now, func(s gocron.Scheduler) error {
		j, err := s.NewJob(when, gocron.NewTask(func() {}), opts...)
		if err != nil {
			return fmt.Errorf("%w: %w", redlock.ErrInvalid, inWords(err))
		}
		return look(s, j)
	})
}

// withScratch calls do with a scheduler that is thrown away afterwards. Its clock stands still, so it
// runs nothing.
func withScratch(
	location *time.Location, now time.Time, do func(gocron.Scheduler) error,
) (err error) {
	probing.Lock()
	defer probing.Unlock()
	defer func() {
		if recover() != nil {
			err = invalid("the job definition is incomplete: gocron cannot read it")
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
