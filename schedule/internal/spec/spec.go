package spec

import (
	"fmt"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

const (
	// MinInterval is the shortest interval between two ticks of a job.
	MinInterval = 100 * time.Millisecond
	// MaxDefaultGrace is the longest Grace that a tick has without WithGrace.
	MaxDefaultGrace = 30 * time.Second
)

// Bounds are the options of a job that affect when it fires.
type Bounds struct {
	StartAt   time.Time     // no tick is earlier; zero: no limit
	StopAt    time.Time     // every tick is earlier; zero: no limit
	Grace     time.Duration // how late a tick may start; 0: the default
	DSTPolicy gocron.DaylightSavingsTimePolicy
}

// A Spec is a job's schedule in a form that gives all replicas the same scheduled times.
type Spec struct {
	Schedule gocron.JobSchedule // what the user asked for
	Location *time.Location     // the scheduler's location
	Bounds   Bounds
	Warnings []string // about input that was accepted but may be a mistake

	definition gocron.JobDefinition
	options    []gocron.JobOption
	calendar   calendar
}

// Empty returns a Spec that never fires.
func Empty(location *time.Location) Spec {
	s := Spec{Location: location}
	s.use(instants(nil))
	return s
}

// GocronJob returns the arguments that make gocron.Scheduler.NewJob follow the Spec.
func (s Spec) GocronJob() (gocron.JobDefinition, []gocron.JobOption) {
	return s.definition, s.options
}

// New makes the schedule mean the same instants on all replicas, or refuses it. now is the time
// by the nodes' clocks.
func New(
	when gocron.JobDefinition, location *time.Location, now time.Time, o Bounds,
) (Spec, error) {
	when, warnings, err := readCrontab(when, now)
	if err != nil {
		return Spec{}, err
	}
	shown, err := gocronx.Probe(when, location, now)
	if err != nil {
		// For a crontab gocron looks up the zone by its name. A fixed zone has none, but needs none.
		if again, failed := gocronx.Probe(when, time.UTC, now); failed == nil {
			shown, err = again, nil
		}
	}
	if err != nil {
		return Spec{}, err
	}
	if err := checkEnds(o, now); err != nil {
		return Spec{}, err
	}
	p := Spec{Schedule: shown, Location: location, Bounds: o, Warnings: warnings}
	switch s := shown.(type) {
	case gocron.CronJobSchedule:
		err = p.planCron(parseTab(s.Crontab), now, o)
	case gocron.DurationJobSchedule:
		err = p.planGrid(s.Duration, o.StartAt)
	case gocron.DurationRandomJobSchedule:
		err = gocronx.Invalid("a random interval: each replica would draw its own instants")
	case gocron.OneTimeJobSchedule:
		// gocron leaves out the instants that have passed, but they may have been missed.
		if p.Schedule, err = gocronx.Probe(when, location, time.Unix(0, 0)); err == nil {
			err = p.planInstants(s.StartAt, now, o)
		}
	case gocron.DailyJobSchedule:
		err = p.planCalendar(s.AtTimes, s.Interval, "days", o)
	case gocron.WeeklyJobSchedule:
		err = p.planCalendar(s.AtTimes, s.Interval, "weeks", o)
	case gocron.MonthlyJobSchedule:
		err = p.planCalendar(s.AtTimes, s.Interval, "months", o)
	default:
		err = gocronx.Invalid("a schedule of the unknown type %T", shown)
	}
	if err == nil && !o.StopAt.IsZero() {
		p.options = append(p.options, gocron.WithStopAt(gocron.WithStopDateTime(p.end())))
	}
	return p, err
}

// end is when gocron stops the job; zero: never. If a timer fires late, after the stop, gocron drops its
// instant. So it stops when the Grace of the last tick is over. The job leaves out the instants in between.
func (p Spec) end() time.Time {
	if p.Bounds.StopAt.IsZero() {
		return time.Time{}
	}
	return p.Bounds.StopAt.Add(max(MaxDefaultGrace, p.Bounds.Grace))
}

// checkEnds refuses a first and a last moment that leave no instant.
func checkEnds(o Bounds, now time.Time) error {
	switch {
	case o.StopAt.IsZero():
		return nil
	case !o.StopAt.After(now):
		return gocronx.Invalid("WithStopAt(%v): has passed", o.StopAt)
	case !o.StartAt.Before(o.StopAt):
		return gocronx.Invalid("WithStopAt(%v): not after WithStartAt, %v", o.StopAt, o.StartAt)
	}
	return nil
}

// planGrid is for intervals. Their instants are multiples of the interval since the epoch, because
// gocron would count from the start of each replica.
func (p *Spec) planGrid(interval time.Duration, from time.Time) error {
	if interval < MinInterval {
		return gocronx.Invalid("an interval of %v: at least %v", interval, MinInterval)
	}
	p.use(grid{interval: interval, from: from})
	return nil
}

// use makes gocron use a calendar of ours.
func (p *Spec) use(c calendar) {
	p.calendar, p.definition = c, gocron.CronJob("calendar", false)
	p.options = append(p.options, gocron.WithCronImplementation(cron{c, p.Location}))
}

// planCron is for crontabs.
func (p *Spec) planCron(t tab, now time.Time, o Bounds) error {
	if every, ok := t.every(); ok {
		return p.planEvery(every, o.StartAt)
	}
	c, err := newCronCalendar(t, p.Location, now, o)
	if err != nil {
		return fmt.Errorf("%w: %w", redlock.ErrInvalid, gocronx.Printable(err))
	}
	p.use(c)
	return nil
}

// planEvery is for crontabs such as "@every 5m".
func (p *Spec) planEvery(every time.Duration, from time.Time) error {
	switch {
	case every <= 0:
		return gocronx.Invalid("@every %v: must be positive", every)
	case every < MinInterval: // gocron's parser makes a second of it
		p.Warnings = append(p.Warnings, fmt.Sprintf(
			"@every %v runs every second: the least interval is %v", every, MinInterval))
		every = time.Second
	}
	return p.planGrid(every, from)
}

// planInstants is for a one-time job.
func (p *Spec) planInstants(at []time.Time, now time.Time, o Bounds) error {
	if len(at) == 0 {
		return gocronx.Invalid("a one-time job that starts immediately: use RunNow")
	}
	var left instants
	for _, t := range at {
		t = t.UTC().Truncate(time.Millisecond)
		if t.After(now) && !t.Before(o.StartAt) && (o.StopAt.IsZero() || t.Before(o.StopAt)) {
			left = append(left, t)
		}
	}
	if len(left) == 0 {
		return gocronx.Invalid("a one-time job whose time has passed, or is before WithStartAt" +
			" or not before WithStopAt")
	}
	slices.SortFunc(left, time.Time.Compare)
	left = slices.CompactFunc(left, time.Time.Equal)
	p.use(left)
	return CheckSpacing(left)
}

// CheckSpacing refuses instants that are so close together that it would not be clear which one a
// timer is for. They must be in order.
func CheckSpacing(at []time.Time) error {
	for i := 1; i < len(at); i++ {
		if apart := at[i].Sub(at[i-1]); apart < MinInterval {
			return gocronx.Invalid("a one-time job with instants that are %v apart: at least %v",
				apart, MinInterval)
		}
	}
	return nil
}

// planCalendar is for jobs by days, weeks or months. If they run only every second or third, that
// counts from a start, which has to be the same on all replicas.
func (p *Spec) planCalendar(times []time.Time, interval uint, unit string, o Bounds) error {
	if interval > 1 && o.StartAt.IsZero() {
		return gocronx.Invalid("every %d %s: from when on? Give WithStartAt, the same on all replicas",
			interval, unit)
	}
	c, err := newDayCalendar(p.Schedule, times, interval, p.Location, o)
	if err == nil {
		p.use(c)
	}
	return err
}

// define makes a new definition of a schedule. Those by days, weeks or months are for every so many
// of them.
func define(shown gocron.JobSchedule, interval uint) gocron.JobDefinition {
	switch s := shown.(type) {
	case gocron.CronJobSchedule:
		return gocron.CronJob(s.Crontab, true)
	case gocron.DurationJobSchedule:
		return gocron.DurationJob(s.Duration)
	case gocron.OneTimeJobSchedule:
		return gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(s.StartAt...))
	case gocron.DailyJobSchedule:
		return gocron.DailyJob(interval, atTimes(s.AtTimes))
	case gocron.WeeklyJobSchedule:
		return gocron.WeeklyJob(interval,
			func() []time.Weekday { return slices.Clone(s.DaysOfWeek) }, atTimes(s.AtTimes))
	case gocron.MonthlyJobSchedule:
		days := slices.Concat(s.Days, s.DaysFromEnd)
		return gocron.MonthlyJob(interval, gocron.NewDaysOfTheMonth(days[0], days[1:]...),
			atTimes(s.AtTimes))
	}
	return nil
}

// again returns the plan that a replica would have made of the same schedule at now.
func (p Spec) again(now time.Time) (Spec, error) {
	return New(define(p.Schedule, p.Stride()), p.Location, now, p.Bounds)
}

// Stride is n for a job that runs every n days, weeks or months, and 1 for all others.
func (p Spec) Stride() uint {
	switch s := p.Schedule.(type) {
	case gocron.DailyJobSchedule:
		return s.Interval
	case gocron.WeeklyJobSchedule:
		return s.Interval
	case gocron.MonthlyJobSchedule:
		return s.Interval
	}
	return 1
}

// atTimes converts the times of day that gocron shows to the form that it takes. It shows them as
// dates, in which only the time matters.
func atTimes(shown []time.Time) gocron.AtTimes {
	return func() (all []gocron.AtTime) {
		for _, at := range shown {
			all = append(all, gocron.NewAtTime(uint(at.Hour()), uint(at.Minute()), uint(at.Second())))
		}
		return all
	}
}

// HasEnded reports whether the schedule has no tick after a time.
func (p Spec) HasEnded(now time.Time) bool {
	if stop := p.Bounds.StopAt; !stop.IsZero() && !stop.After(now) {
		return true
	}
	once, ok := p.Schedule.(gocron.OneTimeJobSchedule)
	return ok && !slices.ContainsFunc(once.StartAt, func(at time.Time) bool {
		return at.Truncate(time.Millisecond).After(now) && p.Includes(at)
	})
}

// Includes reports whether WithStartAt and WithStopAt leave an instant in the schedule.
func (p Spec) Includes(at time.Time) bool {
	o := p.Bounds
	return !at.Before(o.StartAt) && (o.StopAt.IsZero() || at.Before(o.StopAt))
}
