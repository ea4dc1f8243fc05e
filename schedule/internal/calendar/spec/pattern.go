package spec

import (
	"errors"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/robfig/cron/v3"
)

// A pattern is the parsed fields of a crontab. It matches the times of a wall clock without
// daylight saving, which are represented in UTC.
type pattern struct {
	seconds, minutes, hours, days, months, weekdays set

	dayRules     []dayRule
	weekdayRules []weekdayRule
	eitherDay    bool // both day fields are restricted, so a date needs to match only one
}

// optionalSeconds is the value of withSeconds that accepts both five and six fields.
const optionalSeconds = true

// parsePattern parses the fields of a crontab. The result is nil for "@every". Everything but L, W
// and # goes to the parser that gocron uses, so a crontab means what it means in gocron. The error
// matches gocron.ErrCronJobParse.
//
// No existing tick may move, or it would run twice during an upgrade. Other parsers also lack some
// of the days: hashicorp/cronexpr has no L-2, and netresearch/go-cron no FRIL.
func parsePattern(text string, withSeconds bool) (*pattern, error) {
	p := new(pattern)
	hasDays, hasWeekdays := true, true
	if fields := strings.Fields(text); len(fields) >= len(cronFields)-1 {
		day, weekday := &fields[len(fields)-3], &fields[len(fields)-1]
		p.dayRules, hasDays = cutRules(day, parseDayRule)
		p.weekdayRules, hasWeekdays = cutRules(weekday, parseWeekdayRule)
		text = strings.Join(fields, " ")
	}
	options := cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor
	if withSeconds {
		options |= cron.SecondOptional
	}
	parsed, err := cron.NewParser(options).Parse("TZ=UTC " + text) // text must not name a zone
	if err != nil {
		return nil, errors.Join(gocron.ErrCronJobParse, err)
	}
	s, ok := parsed.(*cron.SpecSchedule)
	if !ok {
		return nil, nil
	}
	const star = 1 << 63 // the parser's mark for * and ?
	p.seconds = set(s.Second &^ star)
	p.minutes = set(s.Minute &^ star)
	p.hours = set(s.Hour &^ star)
	p.months = set(s.Month &^ star)
	p.eitherDay = (s.Dom|s.Dow)&star == 0
	if hasDays {
		p.days = set(s.Dom &^ star)
	}
	if hasWeekdays {
		p.weekdays = set(s.Dow &^ star)
	}
	return p, nil
}

// maxYearsApart is the longest time between two matches of a pattern: a fifth Monday in February
// takes 40 years to recur across 2100, which is no leap year.
//
// gocron's parser gives up after five years, so a pattern searches by itself.
const maxYearsApart = 40

// next returns the first match after last, or zero if the pattern never matches.
func (p *pattern) next(last time.Time) time.Time {
	start := time.Unix(last.Unix()+1, 0).UTC()
	year, month, today := start.Date()
	if p.daysIn(year, month).has(today) {
		if sinceMidnight, ok := p.timeFrom(start.Clock()); ok {
			return start.Truncate(oneDay).Add(sinceMidnight)
		}
	}
	sinceMidnight, ok := p.timeFrom(0, 0, 0)
	for end, from := year+maxYearsApart, today+1; ok && year <= end; from = 1 {
		if day := p.daysIn(year, month).from(from); day <= 31 {
			return time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Add(sinceMidnight)
		}
		month++
		if month > time.December {
			year++
			month = time.January
		}
	}
	return time.Time{}
}

// timeFrom returns the first matching time of day that is not before the given one.
func (p *pattern) timeFrom(hour, minute, second int) (sinceMidnight time.Duration, ok bool) {
	for h := p.hours.from(hour); h < 24; h = p.hours.from(h + 1) {
		if h > hour {
			minute = 0
			second = 0
		}
		for m := p.minutes.from(minute); m < 60; m = p.minutes.from(m + 1) {
			if m > minute {
				second = 0
			}
			if s := p.seconds.from(second); s < 60 {
				return time.Duration(h*3600+m*60+s) * time.Second, true
			}
		}
	}
	return 0, false
}

// daysIn returns the matching days of a month.
func (p *pattern) daysIn(year int, name time.Month) set {
	if !p.months.has(int(name)) {
		return 0
	}
	m := monthOf(year, name)
	var weeks set // six weeks from the Sunday on or before the first day
	for range 6 {
		weeks = weeks<<7 | p.weekdays
	}
	byDay, byWeekday := p.days, weeks>>m.first<<1
	for _, rule := range p.dayRules {
		byDay |= 1 << rule.dayIn(m)
	}
	for _, rule := range p.weekdayRules {
		byWeekday |= 1 << rule.dayIn(m)
	}
	if p.eitherDay {
		return (byDay | byWeekday) & setOf(1, m.length)
	}
	return byDay & byWeekday & setOf(1, m.length)
}

// isHourly reports whether the pattern matches in each hour of its days.
func (p *pattern) isHourly() bool { return p.hours == setOf(0, 23) }
