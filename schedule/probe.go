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
	if when == nil {
		return nil, invalid("the job definition is nil")
	}
	err = withScratch(location, now, func(s gocron.Scheduler) error {
		j, err := s.NewJob(when, gocron.NewTask(func() {}))
		if err != nil {
			return fmt.Errorf("%w: %w", redlock.ErrInvalid, inWords(err))
		}
		shown = j.Schedule()
		return nil
	})
	return shown, err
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
