package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// Some valid crontabs rarely mean what their authors expect. The functions that find a pitfall
// return what such a crontab does and what to write instead, or "". fields has all six fields.

// starPitfall finds "* 9 * * *", which is often meant as once a day.
func starPitfall(fields []string, p *pattern) string {
	switch {
	case fields[minuteField] == "*" && !p.hours.hasNeighbors() && stepOf(fields[hourField]) <= 24:
		return "runs in each minute of its hours, 60 times in a row. To run once, write 0 for the" +
			" minute; to keep all minutes, write 0-59"
	case fields[secondField] == "*" && !p.minutes.hasNeighbors():
		return "runs in each second of its minutes, 60 times in a row. To run once, write 0 for the" +
			" second; to keep all seconds, write 0-59"
	}
	return ""
}

// A dayAdvice says how to write the days that a crontab was probably meant to have.
type dayAdvice struct{ eitherDay, twiceAMonth, lastDay string }

// adviceWithRules is for a Scheduler, which reads #, L and W.
var adviceWithRules = dayAdvice{
	eitherDay: "write * in one of the two fields. In the other, TUE#2 is the second Tuesday," +
		" FRIL the last Friday, and 1W and LW the first and last day from Monday to Friday",
	twiceAMonth: "write 1,15 as the day of the month, or MON#1,MON#3 as the day of the week",
	lastDay:     "write L as the day",
}

// adviceWithoutRules is for a user's gocron, which rejects #, L and W.
var adviceWithoutRules = dayAdvice{
	eitherDay:   "write * in one of the two fields, and let the task check the other",
	twiceAMonth: "write 1,15 as the day of the month",
	lastDay:     "use gocron.MonthlyJob with day -1",
}

const runsOnEitherDay = "runs on each day that matches the day of the month or the day of the week"

// eitherDayPitfall finds "8-14 * TUE" and "2 * TUE", which are often meant as the second Tuesday,
// and "1 * MON-FRI", which is meant as the first weekday.
func eitherDayPitfall(p *pattern, write dayAdvice) string {
	allowsAllDays := p.days == setOf(1, 31) && p.weekdays == setOf(0, 6)
	if !p.eitherDay || allowsAllDays {
		return ""
	}
	// Two days and one weekday are how cron's manual shows that either field may match.
	hasTwoPlainDays := p.days.len() == 2 && len(p.dayRules) == 0
	isUnlikeManual := p.weekdays != 0 && !hasTwoPlainDays
	if p.days.hasNeighbors() || p.weekdays.len() > 1 || isUnlikeManual {
		return runsOnEitherDay + ", not only on those that match both: " + write.eitherDay
	}
	return ""
}

// stepPitfall finds "*/14" for the day and "MON/2", which are often meant as every other week.
func stepPitfall(fields []string, p *pattern, write dayAdvice) string {
	advice := ". A crontab cannot count days or weeks across months: for twice a month, " +
		write.twiceAMonth
	step := stepOf(fields[dayField])
	if step >= 7 && step <= 31 {
		return fmt.Sprintf("does not run every %d days: the step starts again each month, so it runs"+
			" on day %s", step, joinList(p.days.values(), strconv.Itoa)) + advice
	}
	isShortStep := step > 1 && step < 7
	if isShortStep && !hasListOrRange(fields[dayField]) && p.breaksDayStep(step) {
		text := fmt.Sprintf("does not run every %d days: the step starts again each month. To keep"+
			" these days, write %d-31/%[1]d", step, p.days.from(1))
		if isMeantAsInterval(fields, dayField) {
			text += fmt.Sprintf("; for equal gaps, write @every %dh, which runs at midnight UTC", 24*step)
		}
		return text
	}
	weekday := fields[weekdayField]
	low, high, ok := cronFields[weekdayField].bounds(weekday)
	weekdayStep := stepOf(weekday)
	stepsFromOneDay := ok && low == high && weekdayStep > 1 && weekdayStep <= 7
	isEveryOther := weekday == "*/2" && fields[dayField] == "*"
	if stepsFromOneDay || isEveryOther {
		return "skips no week: the step counts days, so it runs every " + p.weekdayNames() + advice
	}
	return ""
}

func hasListOrRange(field string) bool { return strings.ContainsAny(field, ",-") }

// breaksDayStep reports whether the gap from one of the pattern's months into the next can differ
// from the step of its days.
func (p *pattern) breaksDayStep(step int) bool {
	return slices.ContainsFunc(p.months.values(), func(m int) bool {
		fits := m != int(time.February) && monthOf(commonYear, time.Month(m)).length%step == 0
		return p.months.has(m%12+1) && (!fits || p.days.from(1) > step)
	})
}

// isMeantAsInterval reports whether @every can replace a crontab with a step in field i: each
// smaller unit has one value, and no larger unit is restricted.
func isMeantAsInterval(fields []string, i int) bool {
	return !strings.ContainsAny(strings.Join(fields[:i], ""), "*?,-/") &&
		strings.Trim(strings.Join(fields[i+1:], ""), "*?") == "" && !looksLikeAWS(fields)
}

// commonYear is a year without a leap day.
const commonYear = 2001

// hasDaysInARow reports whether the pattern matches on two consecutive days of a sample year.
func (p *pattern) hasDaysInARow() bool {
	for m := time.January; m <= time.December; m++ {
		next := p.daysIn(commonYear+int(m/12), m%12+1) << monthOf(commonYear, m).length
		if (p.daysIn(commonYear, m) | next).hasNeighbors() {
			return true
		}
	}
	return false
}

// unevenStepPitfall finds "*/45", whose gaps are 45 and 15 minutes.
func unevenStepPitfall(fields []string, p *pattern) string {
	for _, f := range []struct {
		index  int
		values set
		period string
		recurs func() bool // the crontab matches in consecutive periods
	}{
		{secondField, p.seconds, "minute", p.minutes.hasNeighbors},
		{minuteField, p.minutes, "hour", p.hours.hasNeighbors},
		{hourField, p.hours, "day", p.hasDaysInARow},
		{monthField, p.months, "year", func() bool { return true }},
	} {
		field, step := cronFields[f.index], stepOf(fields[f.index])
		count := field.last - field.first + 1
		hasEqualGaps := step > count || count%step == 0
		if hasEqualGaps || hasListOrRange(fields[f.index]) || !f.recurs() {
			continue
		}
		advice := fmt.Sprintf("a step that divides %d", count)
		if f.index != monthField && isMeantAsInterval(fields, f.index) {
			advice = fmt.Sprintf("@every %d%c", step, field.name[0])
		}
		return fmt.Sprintf("does not run every %d %s: the step starts again each %s, so one gap is %d."+
			" For equal gaps, write %s; to keep these times, write %d-%d/%[1]d", step, field.plural,
			f.period, count-step*(f.values.len()-1), advice, f.values.from(0), field.last)
	}
	return ""
}

var (
	weeksAfterRule     = regexp.MustCompile(`(\w+#)([1-5](?:,[1-5])+)(,|$)`)
	weekdaysBeforeRule = regexp.MustCompile(`(?i)^((?:(?:\d|[a-z]{3}),)+\w+)(#\w|L)$`)
	daysBeforeRule     = regexp.MustCompile(`(?i)^((?:\d+,)+\d+)(W)$`)
)

// listPitfall finds "MON#1,3", "MON,WED#1" and "1,15W", in which the rule is often meant for the
// whole list.
func listPitfall(fields []string, p *pattern) string {
	var meant string
	if weeksAfterRule.MatchString(fields[weekdayField]) {
		meant = weeksAfterRule.ReplaceAllStringFunc(fields[weekdayField], func(list string) string {
			m := weeksAfterRule.FindStringSubmatch(list)
			return mapParts(m[2], func(week string) string { return m[1] + week }) + m[3]
		})
	} else if m := weekdaysBeforeRule.FindStringSubmatch(fields[weekdayField]); m != nil {
		meant = mapParts(m[1], func(day string) string { return day + m[2] })
	} else if m := daysBeforeRule.FindStringSubmatch(fields[dayField]); m != nil {
		meant = mapParts(m[1], func(day string) string { return day + m[2] })
	} else {
		return ""
	}
	_, days := p.dayPhrase()
	return "runs" + cmp.Or(days, " every day") + ", because #, L and W apply to only one item of a" +
		" list. To apply them to all, write " + safetext.Quoted(meant)
}

// repeatPitfall finds "0,30 2 * * *" in a zone whose clocks next go back over these times. A step
// or a range means a frequency, which should go on in the repeated hour.
func repeatPitfall(fields []string, c cronCalendar, now, stop time.Time) string {
	if fields == nil || c.wall.isHourly() {
		return ""
	}
	times := fields[secondField] + fields[minuteField]
	if !strings.Contains(times, ",") || strings.ContainsAny(times, "*/-") {
		return ""
	}
	now = clock.Later(now, c.from)
	change := now.In(c.zone)
	for range 4 { // spring, autumn, and the end of a year, which zoneBounds may report twice
		if _, change = zoneBounds(change); change.IsZero() {
			break
		}
		back := utcOffset(change.Add(-1)) - utcOffset(change)
		at := c.after(change.Add(-1)).In(c.zone)
		inRange := strings.Contains(fields[hourField], "-") &&
			(c.wall.hours.has(at.Hour()+1) || c.wall.hours.has((at.Hour()+23)%24))
		repeats := !at.Before(change) && at.Before(change.Add(back))
		isBeforeStop := stop.IsZero() || at.Before(stop)
		if repeats && !inRange && isBeforeStop {
			return "runs twice at " + formatClock(at.Clock()) + " and at its other times in that hour" +
				" when the clocks go back in " + at.Month().String() +
				". To run once, choose another hour, or give each time its own schedule"
		}
	}
	return ""
}

// shortMonthPitfall finds day 31 and FRI#5, which are often meant as the last of each month.
func shortMonthPitfall(fields []string, p *pattern, write dayAdvice) string {
	if p.months == 1<<time.February || strings.ContainsAny(fields[dayField], "/Ll") {
		return ""
	}
	days := p.days
	for _, rule := range p.dayRules {
		days |= 1 << rule.day
	}
	if skipped := skippedMonths(days, p.months); skipped != "" {
		return skipped + ". For the last day of each month, " + write.lastDay
	}
	isEarlier := func(r weekdayRule) bool { return r.nth < 5 }
	if len(p.weekdayRules) > 0 && !slices.ContainsFunc(p.weekdayRules, isEarlier) {
		return "has a day with #5, which most months lack. For the last such day, write L" +
			" instead of #5"
	}
	return ""
}

// monthlyWarnings is shortMonthPitfall for a job that runs every month.
func monthlyWarnings(job gocron.MonthlyJobSchedule) []string {
	var days set
	for _, day := range job.Days {
		days |= 1 << day
	}
	skipped := skippedMonths(days, setOf(1, 12))
	if skipped == "" || job.Interval > 1 || len(job.DaysFromEnd) > 0 {
		return nil
	}
	return []string{"the schedule " + skipped + ". For the last day of each month, choose day -1"}
}

// skippedMonths says which of the months lack the first of the days from 28 on, or returns "".
func skippedMonths(days, months set) string {
	day := days.from(28)
	if day == 28 || day > 31 {
		return ""
	}
	short := slices.DeleteFunc(months.values(), func(m int) bool {
		return monthOf(commonYear, time.Month(m)).length >= day
	})
	if len(short) == 0 {
		return ""
	}
	text := fmt.Sprintf("skips day %d in %s", day,
		joinList(short, func(m int) string { return time.Month(m).String() }))
	if day == 29 {
		text += ", except in leap years"
	}
	return text
}

// weekdayNames lists the days that the field for the day of the week names.
func (p *pattern) weekdayNames() string {
	days := p.weekdays
	for _, rule := range p.weekdayRules {
		days |= 1 << rule.weekday
	}
	return joinList(days.values(), func(day int) string { return time.Weekday(day).String() })
}
