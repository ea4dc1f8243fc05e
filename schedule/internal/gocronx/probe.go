package gocronx

import (
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/redlock"
)

// probing is held while gocron reads a definition, because it sorts the caller's slice of times or
// weekdays in place, and two calls of Add may share one.
var probing sync.Mutex

// Probe returns the schedule that gocron makes of a definition.
func Probe(
	when gocron.JobDefinition, location *time.Location, now time.Time,
) (shown gocron.JobSchedule, err error) {
	if when == nil {
		return nil, Invalid("the job definition is nil")
	}
	err = WithScratchScheduler(location, now, func(s gocron.Scheduler) error {
		j, err := s.NewJob(when, gocron.NewTask(func() {}))
		if err != nil {
			return fmt.Errorf("%w: %w", redlock.ErrInvalid, Printable(err))
		}
		shown = j.Schedule()
		return nil
	})
	return shown, err
}

// WithScratchScheduler calls do with a scheduler that is thrown away afterwards. Its clock stands still, so it
// runs nothing.
func WithScratchScheduler(
	location *time.Location, now time.Time, do func(gocron.Scheduler) error,
) (err error) {
	probing.Lock()
	defer probing.Unlock()
	defer func() {
		if recover() != nil {
			err = Invalid("the job definition is incomplete: gocron cannot read it")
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

// CrontabOf returns the arguments of gocron.CronJob, if that has made the definition.
func CrontabOf(when gocron.JobDefinition) (text string, seconds, ok bool) {
	v := reflect.ValueOf(when)
	if v.Kind() != reflect.Struct || field(v, "crontab").Kind() != reflect.String {
		return "", false, false
	}
	parser := field(v, "cron")
	for parser.Kind() == reflect.Interface || parser.Kind() == reflect.Pointer {
		parser = parser.Elem()
	}
	if parser.Kind() == reflect.Struct {
		flag := field(parser, "withSeconds")
		seconds = flag.Kind() == reflect.Bool && flag.Bool()
	}
	return field(v, "crontab").String(), seconds, true
}
