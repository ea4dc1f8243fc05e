package spec

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// gocron accepts some crontabs that then run at other times than they say. This file finds them.
// Unlike a pitfall, each has an unambiguous spelling for both of its readings.

// CheckReading returns an Error for a valid crontab that would not run as it is written. New only
// warns of it, because a stored row must keep running. zone applies if the crontab names none.
func CheckReading(when gocron.JobDefinition, zone *time.Location, now time.Time) error {
	return checkReading(when, zone, now, adviceWithRules)
}

func checkReading(
	when gocron.JobDefinition, zone *time.Location, now time.Time, write dayAdvice,
) error {
	text, seconds := crontabOf(when)
	tab := parseCrontab(text)
	normal := crontab{fields: translate(tab.fields)}
	if every, ok := normal.every(); ok && every < MinInterval {
		return Errorf("@every %v would run every second: write a longer interval, such as 1s", every)
	}
	p, _ := parsePattern(normal.fields, seconds)
	if p == nil { // no crontab, or an interval
		return nil
	}
	if reason := tab.emptyZone(); reason != "" && !IsUTC(zone, now) {
		return &Error{Reason: reason}
	}
	if reason := tab.misreading(p); reason != "" {
		return &Error{Reason: reason}
	}
	if p.namesWeeksOfMonth() {
		return Errorf("crontab %s %s", safetext.Quoted(tab.fields), eitherDayPitfall(p, write))
	}
	return nil
}

// CheckGocronReading is CheckReading for a job of a user's gocron. gocron runs
// "@every 1.5s" every second. A computed interval such as 8m34.28s is valid, because the fraction
// that it loses is below 1 %.
func CheckGocronReading(when gocron.JobDefinition, zone *time.Location, now time.Time) error {
	if err := checkReading(when, zone, now, adviceWithoutRules); err != nil {
		return err
	}
	text, _ := crontabOf(when)
	written, _ := parseCrontab(text).every()
	if read, ok := EveryInterval(text); ok && (read-written).Abs() > written/100 {
		return Errorf("@every %v would run every %v: write whole seconds, or use gocron.DurationJob",
			written, read)
	}
	return nil
}

// crontabOf returns the arguments of gocron.CronJob, or "" for any other definition.
func crontabOf(when gocron.JobDefinition) (text string, seconds bool) {
	if gocronx.IsCronJob(when) {
		text, seconds, _ = gocronx.CrontabOf(when) // New reports a gocron that hides them
	}
	return text, seconds
}

// IsUTC reports whether a zone has no offset in the year from now. London has none only in winter.
func IsUTC(zone *time.Location, now time.Time) bool {
	for month := range 12 {
		if utcOffset(now.AddDate(0, month, 0).In(zone)) != 0 {
			return false
		}
	}
	return true
}

// emptyZone finds "TZ= 0 9 * * *", which an unset variable leaves behind.
func (tab crontab) emptyZone() string {
	if name, named := tab.zoneName(); !named || name != "" {
		return ""
	}
	return tab.zone + " names no time zone, so the crontab is read in UTC; name the zone, or remove " +
		tab.zone
}

// misreading returns how the fields are misread and what to write instead, or "".
func (tab crontab) misreading(p *pattern) string {
	fields, hasSeconds := splitFields(tab.fields)
	if fields == nil {
		return ""
	}
	fields[weekdayField] = cronFields[weekdayField].abbreviate(fields[weekdayField])
	isMondayToFriday := p.weekdays == setOf(1, 5) // as in Spring; in Quartz, Sunday to Thursday
	var reason string
	switch {
	case isSplit(tab.fields):
		reason = "has a space next to a comma, which ends the field; remove the comma, add the missing" +
			" value, or write " + safetext.Quoted(joinFields(tab.fields)) + readAs(fields, hasSeconds)
	case openRange.MatchString(tab.fields):
		reason = "has a range from *, whose end is ignored; write its first value instead of *" +
			readAs(fields, hasSeconds)
	case hasSeconds && looksLikeAWS(fields):
		reason = fmt.Sprintf("is read with seconds first: second %.20s, minute %.20s, hour %.20s."+
			" AWS starts with the minute and ends with the year: %s. Otherwise write * for ?",
			fields[secondField], fields[minuteField], fields[hourField], awsAdvice)
	case weeksAfterRule.MatchString(fields[weekdayField]):
		reason = listPitfall(fields, p)
	case !isMondayToFriday && quartzWarning(fields, p) != "":
		reason = quartzWarning(fields, p)
	default:
		return longStep(fields)
	}
	return "crontab " + safetext.Quoted(tab.fields) + " " + reason
}

var (
	// openRange matches a range that begins with *. gocron ignores its end.
	openRange = regexp.MustCompile(`[*?]-`)
	// endsWithStar matches a list whose last item is a whole field.
	endsWithStar = regexp.MustCompile(`,[*?](\s|$)`)
)

// namesWeeksOfMonth finds "8-14 * TUE" and "1-7,15-21 * TUE". Exactly one of seven days in a row is
// a Tuesday, so the first is meant as the second Tuesday. It runs on ten days or more.
func (p *pattern) namesWeeksOfMonth() bool {
	isPartOfWeek := func(days span) bool { return (days.high-days.low+1)%7 != 0 }
	hasWholeWeeks := p.days != 0 && !slices.ContainsFunc(p.days.spans(), isPartOfWeek)
	return p.eitherDay && p.weekdays.len() == 1 && hasWholeWeeks
}

// isSplit reports whether a space next to a comma has made six fields of five. No list goes on
// with *, so "0 0 9,17, * * *" only has a comma too many.
func isSplit(text string) bool {
	joined := joinFields(text)
	return len(strings.Fields(text)) == len(cronFields) &&
		len(strings.Fields(joined)) == len(cronFields)-1 && !endsWithStar.MatchString(joined)
}

// longStep finds "*/90" for the minute, which runs each hour.
func longStep(fields []string) string {
	for i, text := range fields {
		count := cronFields[i].last - cronFields[i].first + 1
		for part := range strings.SplitSeq(text, ",") {
			if step := stepOf(part); step > count {
				return fmt.Sprintf("%.40s in a crontab is not an interval of %d: there are %d %s,"+
					" so only the first matches; %s",
					part, step, count, cronFields[i].plural, longStepAdvice(fields, i, step))
			}
		}
	}
	return ""
}

// longStepAdvice says what to write for a step that is longer than field i.
func longStepAdvice(fields []string, i, step int) string {
	switch {
	case i > dayField, strings.ContainsAny(fields[i], ",-"), !isMeantAsInterval(fields, i):
		return "list the values, or write a smaller step"
	case i == dayField:
		return fmt.Sprintf("write @every %dh", 24*step)
	}
	return fmt.Sprintf("write @every %d%c", step, cronFields[i].name[0])
}
