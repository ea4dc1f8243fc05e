package spec

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"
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

const (
	runsOnEitherDay = "runs on each day that matches the day of the month or the day of the week"
	eitherDayAdvice = "write * in one of the two fields. In the other, TUE#2 is the second Tuesday," +
		" FRIL the last Friday, and 1W and LW the first and last day from Monday to Friday"
)

// eitherDayPitfall finds "8-14 * TUE" and "2 * TUE", which are often meant as the second Tuesday.
func eitherDayPitfall(p *pattern) string {
	if !p.eitherDay {
		return ""
	}
	oneOfEach := len(p.days.values()) == 1 && len(p.weekdays.values()) == 1
	if p.days.hasNeighbors() || oneOfEach || len(p.dayRules) > 0 && p.weekdays != 0 {
		return runsOnEitherDay + ", not only on those that match both: " + eitherDayAdvice
	}
	return ""
}

// stepPitfall finds "*/14" for the day and "MON/2", which are often meant as every other week.
func stepPitfall(fields []string, p *pattern) string {
	const advice = ". A crontab cannot count days or weeks across months: for twice a month, write" +
		" 1,15 as the day of the month, or MON#1,MON#3 as the day of the week"
	if step := stepOf(fields[dayField]); step >= 7 && step <= 31 {
		return fmt.Sprintf("does not run every %d days: the step starts again each month, so it runs"+
			" on day %s", step, joinList(p.days.values(), strconv.Itoa)) + advice
	}
	weekday := fields[weekdayField]
	low, high, ok := cronFields[weekdayField].bounds(weekday)
	if step := stepOf(weekday); ok && low == high && step > 1 && step <= 7 ||
		weekday == "*/2" && fields[dayField] == "*" {
		return "skips no week: the step counts days, so it runs every " + p.weekdayNames() + advice
	}
	return ""
}

// shortMonthPitfall finds day 31 and FRI#5, which are often meant as the last of each month.
func shortMonthPitfall(fields []string, p *pattern) string {
	if p.months == 1<<time.February || strings.ContainsAny(fields[dayField], "/Ll") {
		return ""
	}
	days := p.days
	for _, rule := range p.dayRules {
		days |= 1 << rule.day
	}
	if skipped := skippedMonths(days, p.months); skipped != "" {
		return skipped + ". For the last day of each month, write L as the day"
	}
	isEarlier := func(r weekdayRule) bool { return r.nth < 5 }
	if len(p.weekdayRules) > 0 && !slices.ContainsFunc(p.weekdayRules, isEarlier) {
		return "skips most months, because they have no fifth such day. For the last one, write L" +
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
	const commonYear = 2001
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
