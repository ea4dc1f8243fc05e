package spec

import (
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/robfig/cron/v3"
)

// AdaptJob returns the arguments with which a user's gocron follows the calendar. when is the
// user's definition of s.Schedule, and s comes from [Spec.Parsed]. A schedule that keeps gocron's
// own times gets when, and no option.
//
// In Berlin, gocron by itself leaves out "30 2 * * *" in spring. In autumn it leaves out one tick
// of an hourly crontab, and a replica that starts at the first 02:45 runs 02:30 again. It also
// leaves out 03:00 of a daily job whose 02:30 has moved to 03:30.
func (s Spec) AdaptJob(when gocron.JobDefinition) (gocron.JobDefinition, []gocron.JobOption) {
	c := s.calendar // nil with a stride, which gocron and the calendar count from different days
	switch job := s.Schedule.(type) {
	case gocron.CronJobSchedule:
		if every, ok := EveryInterval(job.Crontab); ok {
			c = steps{cron.Every(every)}
		}
	case gocron.DurationJobSchedule:
		c = nil
	}
	if c == nil {
		return when, nil
	}
	if _, isCrontab := s.Schedule.(gocron.CronJobSchedule); !isCrontab {
		when = anyCrontab
	}
	return when, []gocron.JobOption{gocron.WithCronImplementation(cronAdapter{c, s.Location})}
}

// steps is gocron's "@every", which counts from the previous time.
type steps struct{ every cron.Schedule }

func (s steps) after(last time.Time) time.Time { return s.every.Next(last) }

// anyCrontab is the definition for a cronAdapter, which ignores the text.
var anyCrontab = gocron.CronJob("calendar", false)

// A cronAdapter presents a calendar as a gocron.Cron, in the scheduler's location.
type cronAdapter struct {
	calendar calendar
	location *time.Location
}

// IsValid implements gocron.Cron. It always succeeds, because New has validated the schedule.
func (cronAdapter) IsValid(string, *time.Location, time.Time) error { return nil }

// Next implements gocron.Cron. If two consecutive times read the same on the wall clock, gocron
// treats the second as a duplicate and drops it. Both must be ticks, so Next moves the second time
// into an artificial zone where it reads differently.
func (c cronAdapter) Next(last time.Time) time.Time {
	next := c.calendar.after(last.In(c.location)).In(c.location)
	if sameWallClock(last, next) {
		_, offset := next.Zone()
		next = next.In(time.FixedZone("", offset+1))
	}
	return next
}

func sameWallClock(a, b time.Time) bool {
	return wallClock(a).Unix() == wallClock(b).Unix()
}
