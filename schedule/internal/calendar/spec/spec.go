package spec

import (
	"fmt"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/ticktime"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

const (
	// MinInterval is the shortest interval between two ticks of a job.
	MinInterval = 100 * time.Millisecond
	// MaxDefaultGrace is the longest Grace that a tick has without WithGrace.
	MaxDefaultGrace = keyspace.MaxDefaultGrace
)

// Bounds are the options of a job that affect when it fires.
type Bounds struct {
	StartAt   time.Time     // no tick is earlier; zero: no limit
	StopAt    time.Time     // every tick is earlier; zero: no limit
	Grace     time.Duration // how late a tick may start; 0: the default
	Offset    time.Duration // delays each time, before StartAt and StopAt apply; see Offset
	DSTPolicy gocron.DaylightSavingsTimePolicy
}

// earliest returns the first time that is not before StartAt once Offset is added to it.
func (b Bounds) earliest() time.Time { return b.StartAt.Add(-b.Offset) }

// check rejects bounds that leave no scheduled time after now.
func (b Bounds) check(now time.Time) error {
	switch {
	case b.StopAt.IsZero():
		return nil
	case !b.StopAt.After(now):
		return &Error{Reason: "the schedule has ended",
			Hint: fmt.Sprintf("WithStopAt(%v): has passed", b.StopAt)}
	case !b.StartAt.Before(b.StopAt):
		return &Error{Reason: "the schedule must start before it ends",
			Hint: fmt.Sprintf("WithStopAt(%v): not after WithStartAt, %v", b.StopAt, b.StartAt)}
	}
	return nil
}

// A Spec is a job's schedule in a form that gives all replicas the same scheduled times.
//
// New makes the Spec of a job that gocron is to run. For a job that is already in a user's gocron
// scheduler, a Spec with only the exported fields is enough to describe it and to list its times.
type Spec struct {
	Schedule gocron.JobSchedule // what the user asked for
	Location *time.Location     // the job's zone, which by default is the scheduler's
	Bounds   Bounds
	Warnings []string // about input that was accepted but may be a mistake; they name nothing of Go

	// CronZone is the result of ZoneOfCrontabs for a job of a user's gocron, or nil. It affects only
	// the times. Replicas compare the description, and programs name their periods by Local.
	CronZone *time.Location

	calendar calendar // all scheduled times, including past ones
	upcoming calendar // what gocron follows; omits the past times of a one-time job
}

// New converts a job definition into a Spec. now is the time by the nodes' clocks. The error
// matches redlock.ErrInvalid if replicas could disagree on the times, or if no time is left.
func New(
	when gocron.JobDefinition, location *time.Location, now time.Time, bounds Bounds,
) (Spec, error) {
	schedule, warnings, err := scheduleOf(when, location, now)
	if err != nil {
		return Spec{}, err
	}
	if err := bounds.check(now); err != nil {
		return Spec{}, err
	}
	s := Spec{Schedule: schedule, Location: sharedZone(location), Bounds: bounds, Warnings: warnings}
	switch job := schedule.(type) {
	case gocron.CronJobSchedule:
		err = s.setCrontab(parseCrontab(job.Crontab), now)
	case gocron.DurationJobSchedule:
		err = s.setInterval(job.Duration)
	case gocron.DurationRandomJobSchedule:
		err = validate.Errorf("a random interval: each replica would pick different times")
	case gocron.OneTimeJobSchedule:
		s.Bounds.Offset = 0 // the user has chosen the exact times
		err = s.setOneTime(when, job.StartAt, now)
	case gocron.DailyJobSchedule:
		err = s.setDays(job.AtTimes, job.Interval, "days")
	case gocron.WeeklyJobSchedule:
		err = s.setDays(job.AtTimes, job.Interval, "weeks")
	case gocron.MonthlyJobSchedule:
		err = s.setDays(job.AtTimes, job.Interval, "months")
	default:
		err = validate.Errorf("unknown schedule type %T", schedule)
	}
	return s, err
}

// scheduleOf returns what a job definition asks for, and what may be a mistake in it.
func scheduleOf(
	when gocron.JobDefinition, location *time.Location, now time.Time,
) (_ gocron.JobSchedule, warnings []string, err error) {
	if gocronx.IsCronJob(when) {
		text, seconds, err := gocronx.CrontabOf(when)
		if err != nil {
			return nil, nil, err
		}
		text, warnings, err = normalizeCrontab(text, seconds)
		return gocron.CronJobSchedule{Crontab: text}, warnings, err
	}
	schedule, err := gocronx.Probe(when, location, now)
	if err != nil {
		return nil, nil, explainRange(err)
	}
	if monthly, ok := schedule.(gocron.MonthlyJobSchedule); ok {
		warnings = monthlyWarnings(monthly)
	}
	return schedule, warnings, nil
}

// Empty returns a Spec that never fires.
func Empty(location *time.Location) Spec {
	s := Spec{Location: location}
	s.setCalendar(timeList(nil))
	return s
}

func (s *Spec) setCalendar(c calendar) {
	if s.Bounds.Offset > 0 {
		c = shifted{c, s.Bounds.Offset}
	}
	s.calendar = c
	s.upcoming = c
}

// setInterval makes the job fire at the multiples of the interval since the epoch. gocron would
// count from the start of each replica.
func (s *Spec) setInterval(interval time.Duration) error {
	if interval < MinInterval {
		return Errorf("an interval of %v: must be at least %v", interval, MinInterval)
	}
	start := s.Bounds.StartAt
	s.setCalendar(grid{interval: interval, from: s.Bounds.earliest()})
	// The times cannot follow the start: replicas whose start times differ would each add theirs.
	first := s.calendar.after(start.Add(-1))
	if !start.IsZero() && first.After(start) && s.Bounds.Offset == 0 {
		s.Warnings = append(s.Warnings, fmt.Sprintf("the start time does not shift an interval:"+
			" the ticks are multiples of %v since the Unix epoch, so the first is at %s, not at"+
			" %s. For other times use a crontab, such as 17 * * * * for minute 17 of each hour. To keep"+
			" these, start at the first tick", interval, ticktime.UTC(first),
			ticktime.UTC(start)))
	}
	return nil
}

func (s *Spec) setCrontab(tab crontab, now time.Time) error {
	zone, err := tab.location(s.Location)
	if err != nil {
		return err
	}
	if interval, ok := tab.every(); ok {
		return s.setEvery(interval)
	}
	wall, err := parsePattern(tab.fields, optionalSeconds)
	if wall == nil {
		return tab.reject("write "+fiveFields, "", err)
	}
	if skip := gocron.DaylightSavingsTimeSkip; s.Bounds.DSTPolicy == skip &&
		newCronCalendar(wall, zone, Bounds{DSTPolicy: skip}).after(now).Equal(gocronx.Never) {
		return tab.reject("the clocks skip this time each year, so the job would never run: choose"+
			" another hour", "", gocron.ErrCronJobInvalid)
	}
	c := newCronCalendar(wall, zone, s.Bounds)
	fields, _ := splitFields(tab.fields)
	if warning := repeatPitfall(fields, c, now, s.Bounds.StopAt); warning != "" {
		s.Warnings = append(s.Warnings, "crontab "+safetext.Quoted(tab.fields)+" "+warning)
	}
	s.setCalendar(c)
	return nil
}

// setEvery handles a crontab such as "@every 5m".
func (s *Spec) setEvery(interval time.Duration) error {
	switch {
	case interval <= 0:
		return Errorf("@every %v: must be positive", interval)
	case interval < MinInterval: // gocron's parser rounds it up to a second
		s.Warnings = append(s.Warnings, fmt.Sprintf("@every %v runs every second, because an interval"+
			" below %v is rounded up to 1s: write a longer interval", interval, MinInterval))
		interval = time.Second
	}
	return s.setInterval(interval)
}

// setOneTime handles a one-time job. future has the times that gocron reports at now.
func (s *Spec) setOneTime(
	when gocron.JobDefinition, future []time.Time, now time.Time,
) (err error) {
	// gocron drops the times that have passed, but the scan for missed ticks needs them.
	if s.Schedule, err = gocronx.Probe(when, s.Location, time.Unix(0, 0)); err != nil {
		return err
	}
	if len(future) == 0 {
		return validate.Errorf("a one-time job that starts immediately: %s", gocronx.StartupAdvice)
	}
	upcoming := s.timesAfter(future, now)
	if len(upcoming) == 0 {
		return validate.Errorf("a one-time job whose time has passed, or is outside WithStartAt" +
			" and WithStopAt")
	}
	all, _ := s.Schedule.(gocron.OneTimeJobSchedule)
	s.calendar = s.timesAfter(all.StartAt, time.Time{})
	s.upcoming = upcoming
	return CheckSpacing(upcoming)
}

// timesAfter returns the times that are later than after and within the bounds. They are truncated
// to milliseconds, sorted and free of duplicates.
func (s Spec) timesAfter(times []time.Time, after time.Time) (list timeList) {
	for _, t := range times {
		if t = t.UTC().Truncate(time.Millisecond); t.After(after) && s.Includes(t) {
			list = append(list, t)
		}
	}
	return distinct(list)
}

// CheckSpacing rejects the sorted times of a one-time job if two are less than MinInterval apart.
// It would be unclear which of the two a timer has fired for.
func CheckSpacing(times []time.Time) error {
	for i := 1; i < len(times); i++ {
		if apart := times[i].Sub(times[i-1]); apart < MinInterval {
			return Errorf("a one-time job with times that are %v apart: must be at least %v",
				apart, MinInterval)
		}
	}
	return nil
}

// setDays handles a daily, weekly or monthly job. With a stride above 1, such as "every 2 weeks",
// all replicas must count from the same start.
func (s *Spec) setDays(times []time.Time, stride uint, unit string) error {
	if stride > 1 && s.Bounds.StartAt.IsZero() {
		return validate.Errorf(
			"every %d %s needs a start: pass the same WithStartAt on all replicas",
			stride, unit)
	}
	c, err := newDayCalendar(s.Schedule, times, stride, s.Location, s.Bounds)
	if err == nil {
		s.setCalendar(c)
	}
	return err
}

// GocronJob returns the arguments that make gocron.Scheduler.NewJob follow the Spec.
func (s Spec) GocronJob() (gocron.JobDefinition, []gocron.JobOption) {
	cron := cronAdapter{calendar: s.upcoming, location: s.Location}
	options := []gocron.JobOption{gocron.WithCronImplementation(cron)}
	if stop := s.gocronStop(); !stop.IsZero() {
		options = append(options, gocron.WithStopAt(gocron.WithStopDateTime(stop)))
	}
	return anyCrontab, options
}

// gocronStop returns when gocron is to stop the job, or zero for never. gocron drops a tick whose
// timer fires after the stop, so the stop is delayed until the last tick's Grace has expired. The
// caller must ignore the times between Bounds.StopAt and this stop.
func (s Spec) gocronStop() time.Time {
	if s.Bounds.StopAt.IsZero() {
		return time.Time{}
	}
	return s.Bounds.StopAt.Add(max(MaxDefaultGrace, s.Bounds.Grace))
}

// Stride returns n for a job that runs every n days, weeks or months, and 1 for all other jobs.
func (s Spec) Stride() uint {
	switch job := s.Schedule.(type) {
	case gocron.DailyJobSchedule:
		return job.Interval
	case gocron.WeeklyJobSchedule:
		return job.Interval
	case gocron.MonthlyJobSchedule:
		return job.Interval
	}
	return 1
}

// Includes reports whether a time is within the bounds.
func (s Spec) Includes(at time.Time) bool {
	return !at.Before(s.Bounds.StartAt) && (s.Bounds.StopAt.IsZero() || at.Before(s.Bounds.StopAt))
}

// HasEnded reports whether the schedule has no tick after now.
func (s Spec) HasEnded(now time.Time) bool {
	if stop := s.Bounds.StopAt; !stop.IsZero() && !stop.After(now) {
		return true
	}
	once, ok := s.Schedule.(gocron.OneTimeJobSchedule)
	return ok && !slices.ContainsFunc(once.StartAt, func(at time.Time) bool {
		return at.Truncate(time.Millisecond).After(now) && s.Includes(at)
	})
}

// reparse returns the Spec that New would have made of the same schedule at now.
func (s Spec) reparse(now time.Time) (Spec, error) {
	return New(definitionOf(s.Schedule, s.Stride()), s.Location, now, s.Bounds)
}

// definitionOf is the inverse of gocronx.Probe. stride applies to daily, weekly and monthly jobs.
func definitionOf(schedule gocron.JobSchedule, stride uint) gocron.JobDefinition {
	switch s := schedule.(type) {
	case gocron.CronJobSchedule:
		return gocron.CronJob(s.Crontab, true) // true: accept an optional field for seconds
	case gocron.DurationJobSchedule:
		return gocron.DurationJob(s.Duration)
	case gocron.OneTimeJobSchedule:
		return gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(s.StartAt...))
	case gocron.DailyJobSchedule:
		return gocron.DailyJob(stride, atTimes(s.AtTimes))
	case gocron.WeeklyJobSchedule:
		return gocron.WeeklyJob(stride,
			func() []time.Weekday { return slices.Clone(s.DaysOfWeek) }, atTimes(s.AtTimes))
	case gocron.MonthlyJobSchedule:
		days := slices.Concat(s.Days, s.DaysFromEnd)
		return gocron.MonthlyJob(stride, gocron.NewDaysOfTheMonth(days[0], days[1:]...),
			atTimes(s.AtTimes))
	}
	return nil
}

// atTimes converts times of day from the form that gocron reports, a time.Time with an arbitrary
// date, to the form that gocron accepts.
func atTimes(times []time.Time) gocron.AtTimes {
	return func() (all []gocron.AtTime) {
		for _, at := range times {
			all = append(all, gocron.NewAtTime(uint(at.Hour()), uint(at.Minute()), uint(at.Second())))
		}
		return all
	}
}
