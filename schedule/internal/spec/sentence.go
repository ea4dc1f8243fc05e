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

// Sentence returns the schedule in English for its author, such as "every week on Monday to Friday
// at 09:00, Europe/Berlin". Unlike a Description it is never stored, so its wording may change.
func (s Spec) Sentence() string {
	text := Describe(s.Schedule, s.Location)
	switch job := s.Schedule.(type) {
	case gocron.CronJobSchedule:
		if p, _ := parsePattern(parseCrontab(job.Crontab).fields, true); p != nil {
			text = inZone(p.sentence(), describeZone(s.Zone()))
		}
	case gocron.OneTimeJobSchedule:
		switch at := s.timesAfter(job.StartAt, time.Time{}); {
		case len(at) > maxListed:
			return fmt.Sprintf("%d times, from %s to %s", len(at), s.date(at[0]), s.date(at[len(at)-1]))
		case len(at) > 1:
			return "on " + joinList(at, s.date)
		case len(at) == 1:
			return "once, on " + s.date(at[0])
		}
		return "never"
	case nil:
		return "never"
	}
	if s.Bounds.Offset > 0 {
		text += ", plus " + s.Bounds.Offset.String()
	}
	if at := s.Bounds.StartAt; !at.IsZero() {
		text += ", from " + s.date(at)
	}
	if at := s.Bounds.StopAt; !at.IsZero() {
		text += ", until " + s.date(at)
	}
	return text
}

func (s Spec) date(at time.Time) string {
	at = at.In(s.Zone())
	return at.Format("2 January 2006 at ") + formatClock(at.Clock()) + at.Format(" MST")
}

// sentence describes the parsed values and not the text, so it says what will run.
func (p *pattern) sentence() string {
	period, days := p.dayPhrase()
	if p.months != setOf(1, 12) {
		if period == "month" {
			period = "year"
		}
		days = " in " + join(p.months.names(func(m int) string { return time.Month(m).String() })) + days
	}
	if times := p.listedTimes(); times != nil {
		return "every " + period + days + " at " + join(times)
	}
	if days == "" {
		return p.frequency()
	}
	return p.frequency() + "," + days
}

// dayPhrase returns the period in which the days recur, and the days within it: "week" and
// " on Monday".
func (p *pattern) dayPhrase() (period, days string) {
	anyDay, anyWeekday := p.days == setOf(1, 31), p.weekdays == setOf(0, 6)
	if anyDay && anyWeekday || p.eitherDay && (anyDay || anyWeekday) {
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
