package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

// A plan is a job's schedule in the form that gocron gets, so that all replicas have the same
// instants.
type plan struct {
	shown      gocron.JobSchedule // what the user asked for
	definition gocron.JobDefinition
	options    []gocron.JobOption
	calendar   calendar       // its scheduled times
	location   *time.Location // the scheduler's
	asked      jobOptions
	warnings   []string // what is taken, and may not be what was meant
}

// newPlan makes the schedule mean the same instants on all replicas, or refuses it. now is the time
// by the nodes' clocks.
func newPlan(
	when gocron.JobDefinition, location *time.Location, now time.Time, o jobOptions,
) (plan, error) {
	when, warnings, err := readCrontab(when, now)
	if err != nil {
		return plan{}, err
	}
	shown, err := probe(when, location, now)
	if err != nil {
		// For a crontab gocron looks up the zone by its name. A fixed zone has none, but needs none.
		if again, failed := probe(when, time.UTC, now); failed == nil {
			shown, err = again, nil
		}
	}
	if err != nil {
		return plan{}, err
	}
	if err := checkEnds(o, now); err != nil {
		return plan{}, err
	}
	p := plan{shown: shown, location: location, asked: o, warnings: warnings}
	switch s := shown.(type) {
	case gocron.CronJobSchedule:
		err = p.planCron(parseTab(s.Crontab), now, o)
	case gocron.DurationJobSchedule:
		err = p.planGrid(s.Duration, o.startAt)
	case gocron.DurationRandomJobSchedule:
		err = invalid("a random interval: each replica would draw its own instants")
	case gocron.OneTimeJobSchedule:
		// gocron leaves out the instants that have passed, but they may have been missed.
		if p.shown, err = probe(when, location, time.Unix(0, 0)); err == nil {
			err = p.planInstants(s.StartAt, now, o)
		}
	case gocron.DailyJobSchedule:
		err = p.planCalendar(s.AtTimes, s.Interval, "days", o)
	case gocron.WeeklyJobSchedule:
		err = p.planCalendar(s.AtTimes, s.Interval, "weeks", o)
	case gocron.MonthlyJobSchedule:
		err = p.planCalendar(s.AtTimes, s.Interval, "months", o)
	default:
		err = invalid("a schedule of the unknown type %T", shown)
	}
	if err == nil && !o.stopAt.IsZero() {
		p.options = append(p.options, gocron.WithStopAt(gocron.WithStopDateTime(p.end())))
	}
	return p, err
}

// end is when gocron stops the job; zero: never. If a timer fires late, after the stop, gocron drops its
// instant. So it stops when the Grace of the last tick is over. The job leaves out the instants in between.
func (p plan) end() time.Time {
	if p.asked.stopAt.IsZero() {
		return time.Time{}
	}
	return p.asked.stopAt.Add(max(mostGrace, p.asked.grace))
}

// checkEnds refuses a first and a last moment that leave no instant.
func checkEnds(o jobOptions, now time.Time) error {
	switch {
	case o.stopAt.IsZero():
		return nil
	case !o.stopAt.After(now):
		return invalid("WithStopAt(%v): has passed", o.stopAt)
	case !o.startAt.Before(o.stopAt):
		return invalid("WithStopAt(%v): not after WithStartAt, %v", o.stopAt, o.startAt)
	}
	return nil
}

// planGrid is for intervals. Their instants are multiples of the interval since the epoch, because
// gocron would count from the start of each replica.
func (p *plan) planGrid(interval time.Duration, from time.Time) error {
	if interval < leastInterval {
		return invalid("an interval of %v: at least %v", interval, leastInterval)
	}
	p.use(grid{interval: interval, from: from})
	return nil
}

// use makes gocron use a calendar of ours.
func (p *plan) use(c calendar) {
	p.calendar, p.definition = c, gocron.CronJob("calendar", false)
	p.options = append(p.options, gocron.WithCronImplementation(cron{c, p.location}))
}

// planCron is for crontabs.
func (p *plan) planCron(t tab, now time.Time, o jobOptions) error {
	if every, ok := t.every(); ok {
		return p.planEvery(every, o.startAt)
	}
	c, err := newCronCalendar(t, p.location, now, o)
	if err != nil {
		return fmt.Errorf("%w: %w", redlock.ErrInvalid, inWords(err))
	}
	p.use(c)
	return nil
}

// planEvery is for crontabs such as "@every 5m".
func (p *plan) planEvery(every time.Duration, from time.Time) error {
	switch {
	case every <= 0:
		return invalid("@every %v: must be positive", every)
	case every < leastInterval: // gocron's parser makes a second of it
		p.warnings = append(p.warnings, fmt.Sprintf(
			"@every %v runs every second: the least interval is %v", every, leastInterval))
		every = time.Second
	}
	return p.planGrid(every, from)
}

// planInstants is for a one-time job.
func (p *plan) planInstants(at []time.Time, now time.Time, o jobOptions) error {
	if len(at) == 0 {
		return invalid("a one-time job that starts immediately: use RunNow")
	}
	var left instants
	for _, t := range at {
		t = t.UTC().Truncate(time.Millisecond)
		if t.After(now) && !t.Before(o.startAt) && (o.stopAt.IsZero() || t.Before(o.stopAt)) {
			left = append(left, t)
		}
	}
	if len(left) == 0 {
		return invalid("a one-time job whose time has passed, or is before WithStartAt" +
			" or not before WithStopAt")
	}
	slices.SortFunc(left, time.Time.Compare)
	left = slices.CompactFunc(left, time.Time.Equal)
	p.use(left)
	return checkApart(left)
}

// checkApart refuses instants that are so close together that it would not be clear which one a
// timer is for. They must be in order.
func checkApart(at []time.Time) error {
	for i := 1; i < len(at); i++ {
		if apart := at[i].Sub(at[i-1]); apart < leastInterval {
			return invalid("a one-time job with instants that are %v apart: at least %v",
				apart, leastInterval)
		}
	}
	return nil
}

// planCalendar is for jobs by days, weeks or months. If they run only every second or third, that
// counts from a start, which has to be the same on all replicas.
func (p *plan) planCalendar(times []time.Time, interval uint, unit string, o jobOptions) error {
	if interval > 1 && o.startAt.IsZero() {
		return invalid("every %d %s: from when on? Give WithStartAt, the same on all replicas",
			interval, unit)
	}
	c, err := newDayCalendar(p.shown, times, interval, p.location, o)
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
func (p plan) again(now time.Time) (plan, error) {
	return newPlan(define(p.shown, p.stride()), p.location, now, p.asked)
}

// stride is n for a job that runs every n days, weeks or months, and 1 for all others.
func (p plan) stride() uint {
	switch s := p.shown.(type) {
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
