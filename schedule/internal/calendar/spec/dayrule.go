package spec

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// L, W and # name days that depend on the month. They mean what they mean in Quartz, but Sunday is
// 0 or 7, as in the rest of a crontab.

// A month has all that a rule needs to know about one month of one year.
type month struct {
	length int
	first  time.Weekday // of day 1
}

func monthOf(year int, name time.Month) month {
	last := time.Date(year, name+1, 0, 0, 0, 0, 0, time.UTC)
	length := last.Day()
	return month{length: length, first: (last.Weekday() + time.Weekday(36-length)) % 7}
}

// A dayRule is L, L-2, 15W, LW or L-2W in the field for the day of the month.
type dayRule struct {
	day     int  // 0 is the last day, and -1 the day before
	workday bool // the nearest day from Monday to Friday within the month
}

func parseDayRule(part string) (r dayRule, ok bool) {
	part, r.workday = strings.CutSuffix(part, "W")
	if before, fromEnd := strings.CutPrefix(part, "L-"); fromEnd {
		n, ok := numberIn(before, 0, 30)
		return dayRule{day: -n, workday: r.workday}, ok
	}
	if part == "L" || !r.workday {
		return r, part == "L"
	}
	r.day, ok = numberIn(part, 1, 31)
	return r, ok
}

// dayIn returns the rule's day, or 0 if the month lacks it.
func (r dayRule) dayIn(m month) int {
	day := r.day
	if day <= 0 {
		day += m.length
	}
	switch weekday := (m.first + time.Weekday(day-1)) % 7; {
	case day < 1 || day > m.length:
		return 0
	case !r.workday:
		return day
	case weekday == time.Saturday && day == 1:
		return day + 2
	case weekday == time.Saturday:
		return day - 1
	case weekday == time.Sunday && day == m.length:
		return day - 2
	case weekday == time.Sunday:
		return day + 1
	}
	return day
}

// A weekdayRule is TUE#2, FRIL or FRI#L in the field for the day of the week.
type weekdayRule struct {
	weekday time.Weekday
	nth     int // 0: the last
}

func parseWeekdayRule(part string) (r weekdayRule, ok bool) {
	name, nth, ok := strings.Cut(part, "#")
	if !ok {
		name, ok = strings.CutSuffix(part, "L")
	} else if nth != "L" {
		r.nth, ok = numberIn(nth, 1, 5)
	}
	if !ok {
		return r, false
	}
	field := cronFields[weekdayField]
	day, ok := field.value(field.abbreviate(name))
	r.weekday = time.Weekday(day % 7)
	return r, ok && day >= 0 && day <= 7
}

// dayIn returns the rule's day, which for a fifth weekday can be past the end of the month.
func (r weekdayRule) dayIn(m month) int {
	first := 1 + int(r.weekday-m.first+7)%7
	if r.nth == 0 {
		return first + (m.length-first)/7*7
	}
	return first + 7*(r.nth-1)
}

func numberIn(text string, low, high int) (int, bool) {
	n, err := strconv.ParseUint(text, 10, 8)
	return int(n), err == nil && int(n) >= low && int(n) <= high
}

// cutRules removes the rules from the list in a field, and returns each of them once. If nothing
// remains, it leaves a placeholder that keeps the field restricted.
func cutRules[R comparable](field *string, parse func(string) (R, bool)) (rules []R, hasRest bool) {
	var rest []string
	for part := range strings.SplitSeq(*field, ",") {
		switch rule, ok := parse(strings.ToUpper(part)); {
		case !ok && part != "":
			rest = append(rest, part)
		case ok && !slices.Contains(rules, rule):
			rules = append(rules, rule)
		}
	}
	if len(rest) == 0 {
		*field = "1"
		return rules, false
	}
	*field = strings.Join(rest, ",")
	return rules, true
}
