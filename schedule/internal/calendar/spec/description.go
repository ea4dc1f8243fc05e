package spec

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/ticktime"
)

// Description returns the schedule as text, such as "every day at 03:00". The time zone is named
// unless it is UTC.
//
// The nodes store this text and compare it to detect a schedule change. So it must cover every
// setting that affects the scheduled times, and its wording must never change.
func (s Spec) Description() string {
	text := Describe(s.Schedule, s.Location)
	if s.Bounds.Offset > 0 {
		text += ", plus " + s.Bounds.Offset.String()
	}
	if at := s.Bounds.StartAt; !at.IsZero() {
		text += ", from " + at.UTC().Format(time.RFC3339)
	}
	if at := s.Bounds.StopAt; !at.IsZero() {
		text += ", until " + at.UTC().Format(time.RFC3339)
	}
	return text
}

// Zones returns the time zones in which an operator sees the job's times, as the nodes store them:
// the scheduler's, which the status page uses, and then that of the schedule.
func (s Spec) Zones(scheduler *time.Location) string {
	zone := s.Zone()
	text := ticktime.EncodeZones(scheduler, zone)
	if zone == time.UTC && text != "" {
		text += ";" // StoredLocal reads the last zone, and an empty one is UTC
	}
	return text
}

// Describe returns the description of a gocron schedule without bounds. The nodes store the
// text, so its wording must never change.
func Describe(schedule gocron.JobSchedule, location *time.Location) string {
	zone := describeZone(location)
	switch s := schedule.(type) {
	case gocron.DurationJobSchedule:
		return describeInterval(s.Duration)
	case gocron.CronJobSchedule:
		tab := parseCrontab(s.Crontab)
		if every, ok := tab.every(); ok {
			return describeInterval(every)
		}
		if named, ok := tab.zoneName(); ok && named != "Local" {
			zone = named
		}
		return inZone(describeCrontab(tab.fields), zone)
	case gocron.OneTimeJobSchedule:
		return describeOneTime(s.StartAt)
	case gocron.DailyJobSchedule:
		return inZone(everyCount(s.Interval, "day")+" at "+timesOfDay(s.AtTimes), zone)
	case gocron.WeeklyJobSchedule:
		days := slices.Sorted(slices.Values(s.DaysOfWeek))
		return inZone(everyCount(s.Interval, "week")+" on "+joinList(days, time.Weekday.String)+" at "+
			timesOfDay(s.AtTimes), zone)
	case gocron.MonthlyJobSchedule:
		days := slices.Concat(s.Days, s.DaysFromEnd)
		return inZone(everyCount(s.Interval, "month")+" on "+joinList(days, dayOfMonth)+" at "+
			timesOfDay(s.AtTimes), zone)
	}
	return "unknown"
}

// Shorten returns the form of a description that the nodes store. A description longer than
// MaxStoredLen is truncated and gets a checksum, so that different descriptions stay different.
func Shorten(description string) string {
	if len(description) <= MaxStoredLen {
		return strings.ToValidUTF8(description, "?")
	}
	end := "..." + checksum(description)
	return strings.ToValidUTF8(safetext.Prefix(description, MaxStoredLen-len(end)), "?") + end
}

// checksum returns a suffix that identifies a text too long to show.
func checksum(text string) string {
	return fmt.Sprintf(" (checksum %08x)", crc32.ChecksumIEEE([]byte(text)))
}

// describeZone returns the name of a time zone. A zone without a meaningful name is identified by
// its UTC offset on a fixed date.
func describeZone(location *time.Location) string {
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

// describeInterval describes an interval in the largest unit that divides it.
func describeInterval(interval time.Duration) string {
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}} {
		if interval >= unit.length && interval%unit.length == 0 {
			return everyCount(uint(interval/unit.length), unit.name)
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

func describeOneTime(at []time.Time) string {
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
		millis := func(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }
		text += checksum(joinList(at, millis))
	}
	return text
}

// timesOfDay lists the times of day in at. The dates are ignored.
func timesOfDay(at []time.Time) string {
	at = slices.SortedFunc(slices.Values(at), time.Time.Compare)
	return joinList(at, func(t time.Time) string { return formatClock(t.Clock()) })
}

func formatClock(hour, minute, second int) string {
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

// joinList formats the items as an English list: "a, b and c".
func joinList[T any](all []T, format func(T) string) string {
	var texts []string
	for _, item := range all {
		texts = append(texts, format(item))
	}
	if n := len(texts); n > 1 {
		return strings.Join(texts[:n-1], ", ") + " and " + texts[n-1]
	}
	return strings.Join(texts, "")
}

// describeCrontab describes the most common crontabs in English, and returns the others verbatim.
func describeCrontab(text string) string {
	fields := strings.Fields(text)
	if len(fields) == 6 {
		if steps, ok := describeStep(fields, "second"); ok {
			return steps
		}
		if second, err := strconv.Atoi(fields[0]); err != nil || second != 0 {
			return "crontab " + text
		}
		fields = fields[1:]
	}
	if len(fields) != 5 {
		return "crontab " + text
	}
	if steps, ok := describeStep(fields, "minute"); ok {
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
	case err != nil: // the hour is not a single number
	case fields[4] == "*":
		return "every day at " + formatClock(hour, minute, 0)
	case dayErr == nil && day >= 0 && day <= 6:
		return "every week on " + time.Weekday(day).String() + " at " + formatClock(hour, minute, 0)
	}
	return "crontab " + text
}

// describeStep describes a crontab whose first field is * or a step that divides 60, and whose
// other fields are all *. It reports false for any other crontab.
func describeStep(fields []string, unit string) (string, bool) {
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
