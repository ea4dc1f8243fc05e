package spec

import (
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// A dayCalendar computes the scheduled times of a daily, weekly or monthly job. The times match
// gocron's, with one exception. If a daylight saving change moves a time of day past another one or
// past midnight, gocron drops one of the times and a dayCalendar keeps both.
//
// Dates and wall clock times are represented as times in UTC, where every day has 24 hours.
type dayCalendar struct {
	schedule gocron.JobSchedule
	times    []time.Duration // since midnight, sorted
	location *time.Location
	policy   gocron.DaylightSavingsTimePolicy
	from     time.Time // the earliest time
	stride   int       // the job fires in every stride-th period (day, week or month)
	anchor   int       // the number of one period in which the job fires
}

const (
	oneDay = 24 * time.Hour
	// maxClockChange is larger than the daylight saving change of any zone.
	maxClockChange = 3 * time.Hour
	// maxStride is a number of days that reaches past gocronx.Never from any date.
	maxStride = 1 << 22
)

// newDayCalendar returns a calendar whose first period contains the first time at or after
// bounds.StartAt.
func newDayCalendar(
	schedule gocron.JobSchedule, times []time.Time, stride uint, location *time.Location,
	bounds Bounds,
) (dayCalendar, error) {
	c := dayCalendar{schedule: schedule, location: location, policy: bounds.DSTPolicy,
		from: bounds.earliest(), stride: 1}
	for _, at := range times {
		hour, minute, second := at.Clock()
		c.times = append(c.times, time.Duration(hour*3600+minute*60+second)*time.Second)
	}
	slices.Sort(c.times)
	if len(times) == 0 || !c.hasDays() {
		return c, Errorf("a schedule without a time of day, or without a valid day")
	}
	if stride > 1 {
		_, wall := c.next(bounds.StartAt.Add(-1))
		c.anchor = c.period(wall.Truncate(oneDay))
		c.stride = int(min(stride, maxStride))
	}
	return c, nil
}

// hasDays reports whether any date can match. gocron accepts empty lists of days.
func (c dayCalendar) hasDays() bool {
	switch s := c.schedule.(type) {
	case gocron.WeeklyJobSchedule:
		return slices.ContainsFunc(s.DaysOfWeek, func(d time.Weekday) bool { return d >= 0 })
	case gocron.MonthlyJobSchedule:
		return len(s.Days)+len(s.DaysFromEnd) > 0
	}
	return true
}

func (c dayCalendar) after(last time.Time) time.Time {
	if last.Before(c.from) {
		last = c.from.Add(-1)
	}
	next, _ := c.next(last)
	return next
}

// next returns the first time after last, and the wall clock time that it is scheduled for.
func (c dayCalendar) next(last time.Time) (next, nextWall time.Time) {
	next = gocronx.Never
	nextWall = gocronx.Never
	earliest := wallClock(last.In(c.location)).Add(-maxClockChange)
	day := c.firstDay(earliest.Truncate(oneDay))
	for ; day.Before(gocronx.Never); day = c.firstDay(day.Add(oneDay)) {
		i, _ := slices.BinarySearch(c.times, earliest.Sub(day))
		for _, sinceMidnight := range c.times[i:] {
			wall := day.Add(sinceMidnight)
			if wall.After(nextWall.Add(maxClockChange)) {
				return next, nextWall
			}
			if at, ok := c.resolve(wall); ok && at.After(last) && at.Before(next) {
				next = at
				nextWall = wall
			}
		}
	}
	return next, nextWall
}

// firstDay returns the first date on or after day on which the job fires. If there is none, the
// result is not before gocronx.Never.
func (c dayCalendar) firstDay(day time.Time) time.Time {
	for day.Before(gocronx.Never) {
		// The number of periods until the next one in which the job fires; 0 if it fires in this one.
		periodsLeft := ((c.anchor-c.period(day))%c.stride + c.stride) % c.stride
		switch s := c.schedule.(type) {
		case gocron.WeeklyJobSchedule:
			if periodsLeft > 0 {
				day = day.AddDate(0, 0, 7*periodsLeft-int(day.Weekday()))
				continue
			}
			// gocron also accepts 7 for Sunday.
			if slices.ContainsFunc(s.DaysOfWeek, func(d time.Weekday) bool { return d%7 == day.Weekday() }) {
				return day
			}
		case gocron.MonthlyJobSchedule:
			first := day.AddDate(0, 0, 1-day.Day())
			if periodsLeft > 0 {
				day = first.AddDate(0, periodsLeft, 0)
				continue
			}
			fromEnd := day.Day() - first.AddDate(0, 1, -1).Day() - 1
			if slices.Contains(s.Days, day.Day()) || slices.Contains(s.DaysFromEnd, fromEnd) {
				return day
			}
		default:
			return day.AddDate(0, 0, periodsLeft)
		}
		day = day.Add(oneDay)
	}
	return day
}

// period returns the number of the day, week or month that contains a date. Weeks start on Sunday.
func (c dayCalendar) period(day time.Time) int {
	days := int(day.Unix() / int64(oneDay/time.Second))
	switch c.schedule.(type) {
	case gocron.WeeklyJobSchedule:
		return (days - int(day.Weekday()) + int(time.Thursday)) / 7 // the epoch was a Thursday
	case gocron.MonthlyJobSchedule:
		return day.Year()*12 + int(day.Month())
	}
	return days
}

// resolve returns the time at which the clocks show wall. If the clocks skip that time, the policy
// decides. For a skipped time, time.Date returns a time before the change in some zones and after
// the change in others.
func (c dayCalendar) resolve(wall time.Time) (at time.Time, ok bool) {
	at = time.Date(wall.Year(), wall.Month(), wall.Day(), wall.Hour(), wall.Minute(), wall.Second(),
		0, c.location)
	early := wall.Sub(wallClock(at))
	runAfter := c.policy == gocron.DaylightSavingsTimeRunAfterTransition
	switch {
	case early == 0: // the clocks do not skip this time
	case c.policy == gocron.DaylightSavingsTimeSkip:
		return at, false
	case early > 0 && (runAfter || at.Day() != wall.Day()):
		at = at.Add(early)
	}
	return at, true
}

// wallClock returns the local date and time of at, represented as a time in UTC.
func wallClock(at time.Time) time.Time { return at.UTC().Add(utcOffset(at)) }
