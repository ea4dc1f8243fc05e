package spec

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// maxListed is how many times a sentence lists before it summarizes them.
const maxListed = 6

const ifDayExists = ", if the month has such a day"

// Sentence returns the schedule in English for its author, such as "every week on Monday to Friday
// at 09:00, Europe/Berlin". Unlike a Description it is never stored, so its wording may change.
// New must have made the Spec.
//
// It comes from the parsed values that also give the ticks. A library would parse the text again in
// its own dialect, and could describe other times than those that run.
func (s Spec) Sentence() string {
	var text string
	switch c := s.baseCalendar().(type) {
	case timeList:
		return s.dates(c)
	case grid:
		text = describeInterval(c.interval)
	case dayCalendar:
		text = c.sentence()
	case cronCalendar:
		text = inZone(c.wall.sentence(), describeZone(c.zone))
		if c.wall.skipsMonths() {
			text += ifDayExists
		}
	}
	if s.Bounds.Offset > 0 {
		text += ", plus " + s.Bounds.Offset.String()
	}
	if at := s.Bounds.StartAt; !at.IsZero() {
		text += ", from " + s.date(at)
	}
	if at := s.Bounds.StopAt; !at.IsZero() {
		text += ", until "
		if s.calendar.after(at.Add(-1)).Equal(at) {
			text += "just before "
		}
		text += s.date(at)
	}
	return text
}

func (s Spec) dates(at timeList) string {
	switch {
	case len(at) > maxListed:
		return fmt.Sprintf("%d times, from %s to %s", len(at), s.date(at[0]), s.date(at[len(at)-1]))
	case len(at) > 1:
		return "on " + joinList(at, s.date)
	case len(at) == 1:
		return "once, on " + s.date(at[0])
	}
	return "never"
}

func (s Spec) date(at time.Time) string {
	at = at.In(s.Zone())
	return at.Format("2 January 2006 at ") + formatClock(at.Clock()) + at.Format(" MST")
}

func (c dayCalendar) sentence() string {
	switch job := c.schedule.(type) {
	case gocron.DailyJobSchedule:
		job.AtTimes = distinct(job.AtTimes)
		return Describe(job, c.location)
	case gocron.WeeklyJobSchedule:
		var days []time.Weekday
		for _, day := range job.DaysOfWeek {
			day %= 7 // gocron accepts 7 for Sunday
			if day >= 0 && !slices.Contains(days, day) {
				days = append(days, day)
			}
		}
		job.DaysOfWeek = days
		job.AtTimes = distinct(job.AtTimes)
		return Describe(job, c.location)
	case gocron.MonthlyJobSchedule:
		job.AtTimes = distinct(job.AtTimes)
		inEachMonth := func(day int) bool { return max(day, -day) <= 28 }
		if !slices.ContainsFunc(slices.Concat(job.Days, job.DaysFromEnd), inEachMonth) {
			return Describe(job, c.location) + ifDayExists
		}
		return Describe(job, c.location)
	}
	return ""
}

// distinct returns a sorted copy of times without duplicates.
func distinct(times []time.Time) []time.Time {
	sorted := slices.SortedFunc(slices.Values(times), time.Time.Compare)
	return slices.CompactFunc(sorted, time.Time.Equal)
}

// skipsMonths reports whether one of the pattern's months can pass without a match.
func (p *pattern) skipsMonths() bool {
	for year := commonYear; year < commonYear+28; year++ { // then the weekdays repeat
		for _, m := range p.months.values() {
			if p.daysIn(year, time.Month(m)) == 0 {
				return true
			}
		}
	}
	return false
}

// sentence describes the parsed values and not the text, so it says what will run.
func (p *pattern) sentence() string {
	period, days := p.dayPhrase()
	if p.months != setOf(1, 12) {
		months := " in " + join(p.months.names(func(m int) string { return time.Month(m).String() }))
		if period == "month" {
			period = "year"
			if p.weekdays != 0 && p.weekdays != setOf(0, 6) {
				days += months // "and also on every Friday" would mean all year
			}
		}
		days = months + days
	}
	if times := p.listedTimes(); times != nil {
		return "every " + period + days + " at " + join(times)
	}
	if days == "" {
		return p.frequency()
	}
	if period == "month" {
		days = " every month" + days
	}
	return p.frequency() + "," + days
}

// dayPhrase returns the period in which the days recur, and the days within it: "week" and
// " on Monday".
func (p *pattern) dayPhrase() (period, days string) {
	anyDay, anyWeekday := p.days == setOf(1, 31), p.weekdays == setOf(0, 6)
	isDaily := anyDay && anyWeekday
	if p.eitherDay {
		isDaily = anyDay || anyWeekday
	}
	if isDaily {
		return "day", ""
	}
	var monthly, weekly []string
	if !anyDay {
		monthly = p.days.names(dayOfMonth)
		for _, rule := range p.dayRules {
			monthly = append(monthly, rule.String())
		}
	}
	if !anyWeekday {
		fromMonday := (p.weekdays | p.weekdays<<7) & setOf(1, 7)
		weekly = fromMonday.names(func(day int) string { return time.Weekday(day % 7).String() })
		for _, rule := range p.weekdayRules {
			monthly = append(monthly, rule.String())
		}
	}
	switch {
	case monthly == nil:
		return "week", " on " + join(weekly)
	case weekly == nil:
		return "month", " on " + join(monthly)
	}
	return "month", " on " + join(monthly) + " and also on every " + join(weekly)
}

func (r dayRule) String() string {
	day := dayOfMonth(r.day)
	if r.day <= 0 {
		day = dayOfMonth(r.day - 1)
	}
	switch {
	case r.workday && r.day == 0:
		return "the last weekday"
	case r.workday && r.day == 1:
		return "the first weekday"
	case r.workday:
		return "the weekday nearest to " + day
	}
	return day
}

func (r weekdayRule) String() string {
	nth := [...]string{"last", "first", "second", "third", "fourth", "fifth"}[r.nth]
	return "the " + nth + " " + r.weekday.String()
}

// listedTimes returns the times of day, or nil if frequency says them more briefly.
func (p *pattern) listedTimes() (all []string) {
	perHour := p.minutes.len() * p.seconds.len()
	if perHour*p.hours.len() > maxListed && (perHour > 1 || p.hours.hasNeighbors()) {
		return nil
	}
	for _, hour := range p.hours.values() {
		for _, minute := range p.minutes.values() {
			for _, second := range p.seconds.values() {
				all = append(all, formatClock(hour, minute, second))
			}
		}
	}
	return all
}

// frequency describes many times of day: "every 15 minutes from 09:00 to 17:45".
func (p *pattern) frequency() string {
	if p.isHourly() {
		return p.withinHour()
	}
	return p.withinHour() + " " + joinList(p.hours.spans(), func(hours span) string {
		first := formatClock(hours.low, p.minutes.from(0), p.seconds.from(0))
		last := formatClock(hours.high, slices.Max(p.minutes.values()), slices.Max(p.seconds.values()))
		if first == last {
			return "at " + first
		}
		return "from " + first + " to " + last
	})
}

func (p *pattern) withinHour() string {
	text := "every hour at minute " + join(p.minutes.names(strconv.Itoa))
	minutes, seconds := p.minutes.stepIn(60), p.seconds.stepIn(60)
	switch {
	case minutes == 1 && seconds > 0:
		return describeInterval(time.Duration(seconds) * time.Second)
	case minutes > 0 && (minutes < 60 || seconds == 60):
		text = describeInterval(time.Duration(minutes) * time.Minute)
	}
	if seconds != 60 {
		text += " at second " + join(p.seconds.names(strconv.Itoa))
	}
	return text
}

func join(texts []string) string { return joinList(texts, func(s string) string { return s }) }
