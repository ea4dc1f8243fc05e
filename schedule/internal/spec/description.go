package spec

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-co-op/gocron/v2"
)

// Description describes the job's schedule: "every day at 03:00". Nodes take two schedules with the same
// Description for one, so what changes the instants must show. A time zone is named unless it is UTC.
func (p Spec) Description() string {
	text := Describe(p.Schedule, p.Location)
	if at := p.Bounds.StartAt; !at.IsZero() {
		text += ", from " + at.UTC().Format(time.RFC3339)
	}
	if at := p.Bounds.StopAt; !at.IsZero() {
		text += ", until " + at.UTC().Format(time.RFC3339)
	}
	return text
}

// Describe describes a schedule of gocron.
func Describe(shown gocron.JobSchedule, location *time.Location) string {
	zone := zoneWords(location)
	switch s := shown.(type) {
	case gocron.DurationJobSchedule:
		return everyWords(s.Duration)
	case gocron.CronJobSchedule:
		t := parseTab(s.Crontab)
		if every, ok := t.every(); ok {
			return everyWords(every)
		}
		if _, named, ok := strings.Cut(t.zone, "="); ok && named != "Local" {
			zone = named
		}
		return inZone(tabWords(t.fields), zone)
	case gocron.OneTimeJobSchedule:
		return onceWords(s.StartAt)
	case gocron.DailyJobSchedule:
		return inZone(everyCount(s.Interval, "day")+" at "+timesOfDay(s.AtTimes), zone)
	case gocron.WeeklyJobSchedule:
		days := slices.Sorted(slices.Values(s.DaysOfWeek))
		return inZone(everyCount(s.Interval, "week")+" on "+list(days, time.Weekday.String)+" at "+
			timesOfDay(s.AtTimes), zone)
	case gocron.MonthlyJobSchedule:
		days := slices.Concat(s.Days, s.DaysFromEnd)
		return inZone(everyCount(s.Interval, "month")+" on "+list(days, dayOfMonth)+" at "+
			timesOfDay(s.AtTimes), zone)
	}
	return "unknown"
}

// Shorten cuts words to what the nodes keep. Different ones stay different.
func Shorten(words string) string {
	if len(words) <= MaxStoredLen {
		return Truncate(words, MaxStoredLen)
	}
	end := "..." + checksum(words)
	return Truncate(words, MaxStoredLen-len(end)) + end
}

// checksum stands for a part of a schedule that is too long to be shown.
func checksum(text string) string {
	return fmt.Sprintf(" (checksum %08x)", crc32.ChecksumIEEE([]byte(text)))
}

// zoneWords names a time zone. If the name does not say which one it is, its offset on a fixed day does.
func zoneWords(location *time.Location) string {
	name := location.String()
	if name != "Local" && name != "" {
		return name
	}
	return time.Date(2026, 1, 1, 0, 0, 0, 0, location).Format("local time (-07:00") + " in January)"
}

func inZone(text, zone string) string {
	if zone == "UTC" {
		return text
	}
	return text + ", " + zone
}

// everyWords describes an interval, in the largest unit of which it has a whole number.
func everyWords(interval time.Duration) string {
	for _, unit := range []struct {
		name string
		long time.Duration
	}{{"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}} {
		if interval >= unit.long && interval%unit.long == 0 {
			return everyCount(uint(interval/unit.long), unit.name)
		}
	}
	return "every " + interval.String()
}

func everyCount(count uint, unit string) string {
	if count == 1 {
		return "every " + unit
	}
	return fmt.Sprintf("every %d %ss", count, unit)
}

func onceWords(at []time.Time) string {
	if len(at) == 0 {
		return "once"
	}
	first, last := slices.MinFunc(at, time.Time.Compare), slices.MaxFunc(at, time.Time.Compare)
	text := "once, at " + first.UTC().Format(time.RFC3339)
	if len(at) > 1 {
		text = fmt.Sprintf("%d times, from %s to %s", len(at), first.UTC().Format(time.RFC3339),
			last.UTC().Format(time.RFC3339))
	}
	if len(at) > 2 {
		text += checksum(list(at, func(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }))
	}
	return text
}

// timesOfDay lists times that gocron shows as dates, in which only the time matters.
func timesOfDay(at []time.Time) string {
	at = slices.SortedFunc(slices.Values(at), time.Time.Compare)
	return list(at, func(t time.Time) string { return clockWords(t.Hour(), t.Minute(), t.Second()) })
}

func clockWords(hour, minute, second int) string {
	text := fmt.Sprintf("%02d:%02d", hour, minute)
	if second != 0 {
		text += fmt.Sprintf(":%02d", second)
	}
	return text
}

func dayOfMonth(day int) string {
	switch {
	case day == -1:
		return "the last day"
	case day < 0:
		return fmt.Sprintf("day %d from the end", -day)
	}
	return fmt.Sprintf("day %d", day)
}

func list[T any](all []T, word func(T) string) string {
	var words []string
	for _, one := range all {
		words = append(words, word(one))
	}
	if n := len(words); n > 1 {
		return strings.Join(words[:n-1], ", ") + " and " + words[n-1]
	}
	return strings.Join(words, "")
}

// tabWords describes the crontabs that are used most, and shows others as they were typed.
func tabWords(text string) string {
	fields := strings.Fields(text)
	second := 0
	if len(fields) == 6 {
		if steps, ok := stepWords(fields, "second"); ok {
			return steps
		}
		var err error
		if second, err = strconv.Atoi(fields[0]); err != nil || second != 0 {
			return "crontab " + text
		}
		fields = fields[1:]
	}
	if len(fields) != 5 {
		return "crontab " + text
	}
	if steps, ok := stepWords(fields, "minute"); ok {
		return steps
	}
	minute, err := strconv.Atoi(fields[0])
	if err != nil || fields[2] != "*" || fields[3] != "*" {
		return "crontab " + text
	}
	hour, err := strconv.Atoi(fields[1])
	day, dayErr := strconv.Atoi(fields[4])
	switch {
	case fields[1] == "*" && fields[4] == "*" && minute == 0:
		return "every hour"
	case err != nil:
	case fields[4] == "*":
		return "every day at " + clockWords(hour, minute, 0)
	case dayErr == nil && day >= 0 && day <= 6:
		return "every week on " + time.Weekday(day).String() + " at " + clockWords(hour, minute, 0)
	}
	return "crontab " + text
}

// stepWords describes a crontab that has only its first field set, to all values or to steps that
// divide sixty.
func stepWords(fields []string, unit string) (string, bool) {
	for _, other := range fields[1:] {
		if other != "*" {
			return "", false
		}
	}
	if fields[0] == "*" {
		return "every " + unit, true
	}
	text, ok := strings.CutPrefix(fields[0], "*/")
	step, err := strconv.Atoi(text)
	if !ok || err != nil || step < 1 || step > 30 || 60%step != 0 {
		return "", false
	}
	return everyCount(uint(step), unit), true
}

// MaxStoredLen is the length, in bytes, of the longest description that the nodes store.
const MaxStoredLen = 200

// Truncate returns the beginning of a text, as valid UTF-8 of at most so many bytes.
func Truncate(text string, most int) string {
	if len(text) > most {
		for most > 0 && !utf8.RuneStart(text[most]) {
			most--
		}
		text = text[:most]
	}
	return strings.ToValidUTF8(text, "?")
}
