package spec

import (
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// A cronCalendar computes the scheduled times of a crontab. Around a daylight saving change,
// gocron's next time depends on when the scheduler started, so replicas would disagree. A
// cronCalendar applies these rules to each time independently:
//
//   - A time of day that the clocks skip has no tick. With runAfter its tick is later by the size
//     of the change: 02:30 becomes 03:30.
//   - A time of day that the clocks repeat has two ticks, unless it is the crontab's only time in
//     the repeated hour.
//
// gocron itself drops the second tick only if the scheduler's location repeats the hour too. That
// rule still holds for an hourly crontab, which would otherwise get a gap, and with likeGocron.
type cronCalendar struct {
	wall     gocron.Cron    // the crontab in UTC, as a wall clock without daylight saving
	zone     *time.Location // the crontab's zone
	location *time.Location // Spec.Location
	runAfter bool           // gocron.DaylightSavingsTimeRunAfterTransition
	from     time.Time      // the earliest time

	likeGocron bool // gocron computes the times itself, in a user's scheduler
}

// newCronCalendar parses a crontab with or without seconds.
func newCronCalendar(
	tab crontab, location *time.Location, now time.Time, bounds Bounds,
) (c cronCalendar, err error) {
	const withSeconds = true // the parser then accepts five or six fields
	c = cronCalendar{wall: gocron.NewDefaultCron(withSeconds), zone: location, location: location,
		runAfter: bounds.DSTPolicy == gocron.DaylightSavingsTimeRunAfterTransition,
		from:     bounds.earliest()}
	if name, ok := tab.zoneName(); ok && name != "Local" {
		if c.zone, err = time.LoadLocation(name); err != nil {
			return c, err
		}
	}
	return c, c.wall.IsValid(tab.fields, time.UTC, now)
}

// after searches the periods of constant UTC offset in order.
func (c cronCalendar) after(last time.Time) time.Time {
	if last.Before(c.from) {
		last = c.from.Add(-1)
	}
	for last.Before(gocronx.Never) {
		first := last.Add(1).In(c.zone)
		start, end := first.ZoneBounds()
		if !end.IsZero() && !end.After(first) { // ZoneBounds can omit the last day of a leap year
			end = end.Add(24 * time.Hour)
		}
		offset, previousOffset := utcOffset(first), utcOffset(start.Add(-1).In(c.zone))
		next := c.match(last, offset)
		// The clocks went forward at start. A skipped time is found with the previous offset.
		if c.runAfter && previousOffset < offset {
			moved := c.match(last, previousOffset)
			if moved.Before(start.Add(offset-previousOffset)) && moved.Before(next) {
				next = moved
			}
		}
		switch {
		case !end.IsZero() && !next.Before(end) && next.Before(gocronx.Never):
			last = end.Add(-1) // no match in this period, so search the next one
		case previousOffset > offset && c.isRepeat(next, start, previousOffset, offset):
			last = next // the clocks went back, and this time of day already had its tick
		default:
			return next
		}
	}
	return gocronx.Never
}

// match returns the crontab's first time after last on a clock with a fixed UTC offset.
func (c cronCalendar) match(last time.Time, offset time.Duration) time.Time {
	next := c.wall.Next(last.UTC().Add(offset))
	if next.IsZero() {
		return gocronx.Never
	}
	return next.Add(-offset)
}

// isRepeat reports whether at merely repeats the previous tick. change is when the clocks went
// back.
func (c cronCalendar) isRepeat(at, change time.Time, previousOffset, offset time.Duration) bool {
	twin := at.Add(offset - previousOffset)
	// twin is the same time of day before the change. It must be the last match before the change,
	// and at must be the first match after it.
	isOnlyTime := twin.Before(change) &&
		!c.match(twin, previousOffset).Before(change) && c.match(change.Add(-1), offset).Equal(at)
	return isOnlyTime && (sameWallClock(twin.In(c.location), at.In(c.location)) ||
		!c.likeGocron && !c.isHourly(at, offset))
}

// isHourly reports whether the crontab matches in each hour of the day of at.
func (c cronCalendar) isHourly(at time.Time, offset time.Duration) bool {
	midnight := at.Add(offset).Truncate(24 * time.Hour).Add(-offset)
	for hour := range time.Duration(24) {
		start := midnight.Add(hour * time.Hour)
		if !c.match(start.Add(-1), offset).Before(start.Add(time.Hour)) {
			return false
		}
	}
	return true
}

func utcOffset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}
