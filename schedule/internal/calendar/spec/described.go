package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/ticktime"
)

// The parts of a description; see Spec.Description.
var (
	boundsPattern = regexp.MustCompile(
		`(?s)^(.*?)(?:, plus (\w+))?(?:, from (\S+))?(?:, until (\S+))?$`)
	zonePattern     = regexp.MustCompile(`(?s)^(.*), ([A-Za-z]\S*|local time .*)$`)
	intervalPattern = regexp.MustCompile(`^every (?:(\d+) )?(hour|minute|second)s?$`)
	daysPattern     = regexp.MustCompile(`^every (?:(\d+) )?(day|week|month)s?(?: on (.+))? at (.+)$`)
)

// An Other is another schedule that a job has had. It says which ticks of the present schedule it
// shares. One that is rebuilt from its description lacks fractions of a second, and the DST policy.
type Other struct {
	Offset time.Duration
	// SameCalendar means that the schedules differ at most in offset, bounds and white space.
	SameCalendar bool

	exact  bool          // spec is the schedule itself, and was not rebuilt
	shift  time.Duration // from a present tick to the other tick of the same period
	once   time.Time     // the time of a rebuilt one-time job that has only one, in whole seconds
	bounds Spec          // has only Bounds
	spec   func() Spec   // built on first use; has no ticks if the description cannot be read
}

// Other returns the schedule with a description, as compared with s.
func (s Spec) Other(description string) Other {
	parts := boundsPattern.FindStringSubmatch(description)
	bounds := Bounds{DSTPolicy: s.Bounds.DSTPolicy}
	bounds.Offset, _ = time.ParseDuration(parts[2]) // a missing part gives the zero value
	bounds.StartAt, _ = time.Parse(time.RFC3339, parts[3])
	bounds.StopAt, _ = time.Parse(time.RFC3339, parts[4])
	words := func(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ,")) }
	once, _ := time.Parse("once, at "+time.RFC3339, parts[1])
	return Other{Offset: bounds.Offset, shift: bounds.Offset - s.Bounds.Offset, once: once,
		bounds:       Spec{Bounds: bounds},
		SameCalendar: slices.Equal(words(parts[1]), words(Describe(s.Schedule, s.Location))),
		spec:         sync.OnceValue(func() Spec { return s.rebuild(parts[1], bounds) })}
}

// Exact is like Other, for a schedule that the caller still has.
func (s Spec) Exact(other Spec) Other {
	o := s.Other(other.Description())
	o.exact = true
	o.once = time.Time{}
	o.bounds.Bounds = other.Bounds
	o.spec = func() Spec { return other }
	return o
}

// Counterpart returns the time that a present tick would have with the other offset.
func (o Other) Counterpart(at time.Time) time.Time { return at.Add(o.shift) }

// Shares reports whether the other schedule has the counterpart of a present tick.
func (o Other) Shares(at time.Time) bool {
	at = o.Counterpart(at)
	if o.SameCalendar && !o.exact {
		return o.bounds.Includes(at)
	}
	return o.bounds.Includes(at) && o.spec().Has(at)
}

// HasRoundedTick reports whether the schedule has one tick, of which only the second is known.
func (o Other) HasRoundedTick() bool { return !o.once.IsZero() }

// Interval returns the length of the described interval, or 0 for any other schedule. A crontab in
// UTC such as "0 * * * *" has the description of an interval too.
func (o Other) Interval() time.Duration {
	interval, _ := o.spec().Schedule.(gocron.DurationJobSchedule)
	return interval.Duration
}

// Times returns the scheduled times in (after, until], oldest first. Of thousands, it returns only
// the newest. It cannot rebuild a list of several times, or a shortened description.
func (o Other) Times(after, until time.Time) []time.Time {
	if !after.Before(until) {
		return nil
	}
	times := []time.Time{o.once}
	if !o.HasRoundedTick() {
		times = o.spec().PastTimes(after, until).All()
	}
	return slices.DeleteFunc(times, func(at time.Time) bool {
		return !at.After(after) || at.After(until) || !o.bounds.Includes(at)
	})
}

// rebuild is the inverse of Describe for recurring schedules.
func (s Spec) rebuild(text string, bounds Bounds) Spec {
	rest, zone, isExact := cutZone(text)
	if own, ok := strings.CutSuffix(text, ", "+describeZone(s.Location)); ok {
		rest, zone, isExact = own, s.Location, true // a fixed zone can have any name
	}
	if when := describedJob(rest, zone != time.UTC); when != nil && isExact {
		if other, err := New(when, zone, time.Unix(0, 0), bounds); err == nil {
			return other
		}
	}
	return Empty(time.UTC)
}

// describedJob returns the job with a description that lacks its zone, or nil.
func describedJob(text string, zoned bool) gocron.JobDefinition {
	if tab, ok := strings.CutPrefix(text, "crontab "); ok {
		return gocron.CronJob(tab, true)
	}
	if parts := daysPattern.FindStringSubmatch(text); parts != nil {
		stride, _ := strconv.ParseUint(cmp.Or(parts[1], "1"), 10, 16)
		return describedDays(uint(stride), parts[2], splitList(parts[3]), splitList(parts[4]))
	}
	if parts := intervalPattern.FindStringSubmatch(text); parts != nil {
		count, unit := cmp.Or(parts[1], "1"), parts[2][:1]
		if zoned { // only a crontab names its zone
			tabs := map[string]string{"h": "0 */%s * * *", "m": "*/%s * * * *", "s": "*/%s * * * * *"}
			return gocron.CronJob(fmt.Sprintf(tabs[unit], count), true)
		}
		text = count + unit
	}
	if interval, err := time.ParseDuration(strings.TrimPrefix(text, "every ")); err == nil {
		return gocron.DurationJob(interval)
	}
	return nil
}

// describedDays returns a daily, weekly or monthly job, or nil.
func describedDays(stride uint, unit string, days, clocks []string) gocron.JobDefinition {
	var times []time.Time
	for _, clock := range clocks {
		at, err := time.Parse(time.TimeOnly[:min(len(clock), len(time.TimeOnly))], clock)
		if err != nil {
			return nil
		}
		times = append(times, at)
	}
	weekly := gocron.WeeklyJobSchedule{AtTimes: times}
	monthly := gocron.MonthlyJobSchedule{AtTimes: times}
	for day := range time.Weekday(7) {
		if slices.Contains(days, day.String()) {
			weekly.DaysOfWeek = append(weekly.DaysOfWeek, day)
		}
	}
	for day := -31; day <= 31; day++ {
		if slices.Contains(days, dayOfMonth(day)) {
			monthly.Days = append(monthly.Days, day)
		}
	}
	switch {
	case unit == "day":
		return gocron.DailyJob(stride, atTimes(times))
	case len(weekly.DaysOfWeek) > 0:
		return definitionOf(weekly, stride)
	case len(monthly.Days) > 0:
		return definitionOf(monthly, stride)
	}
	return nil
}

// splitList is the inverse of joinList.
func splitList(text string) []string {
	return strings.Split(strings.Replace(text, " and ", ", ", 1), ", ")
}

// cutZone splits a description without bounds into its calendar and its zone. The zone is UTC if
// the text names none, and nil if it cannot be loaded. Of a machine's own zone, the text has only
// the offset in January, which is not exact: London and UTC have the same.
func cutZone(text string) (rest string, zone *time.Location, isExact bool) {
	parts := zonePattern.FindStringSubmatch(text)
	if parts == nil {
		return text, time.UTC, true
	}
	if at, err := time.Parse("local time (-07:00 in January)", parts[2]); err == nil {
		_, offset := at.Zone()
		return parts[1], time.FixedZone(at.Format("-07:00"), offset), false
	}
	zone, err := namedZone(parts[2])
	return parts[1], zone, err == nil
}

// DescribedZone returns the time zone of the times of day in a description. It returns nil if the
// description has none, as that of an interval, or if their zone cannot be loaded by its name.
func DescribedZone(description string) *time.Location {
	text := boundsPattern.FindStringSubmatch(description)[1]
	rest, zone, isExact := cutZone(text)
	isWhole := len(description) < MaxStoredLen-utf8.UTFMax // a shortened one may have lost its zone
	hasTimesOfDay := strings.HasPrefix(text, "crontab ") || daysPattern.MatchString(text)
	namesZone, impliesUTC := rest != text, isWhole && hasTimesOfDay
	if isExact && (namesZone || impliesUTC) {
		return zone
	}
	return nil
}

// StoredZones returns the zones in which an operator may give the time of a stored job's tick. The
// nodes store no zones for a job of NewScheduler, or in the stored formats 2 and 3. The zone is
// then only in the description.
func StoredZones(description, zones string) []*time.Location {
	all := ticktime.DecodeZones(zones)
	_, zone, _ := cutZone(boundsPattern.FindStringSubmatch(description)[1])
	if len(all) == 0 && zone != nil {
		return []*time.Location{zone}
	}
	return all
}
