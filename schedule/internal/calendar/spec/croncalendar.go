package spec

import (
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// A cronCalendar computes the scheduled times of a crontab. Around a daylight saving change,
// gocron's next time depends on when the scheduler started, so replicas would disagree. A
// cronCalendar applies these rules to each time independently:
//
//   - A time of day that the clocks skip has its tick later by the size of the change: 02:30 becomes
//     03:30. It has no tick if the policy says so, or by default if the crontab is hourly.
//   - A time of day that the clocks repeat has two ticks, unless it is the only time in the repeated
//     hour of a crontab that is not hourly.
type cronCalendar struct {
	wall     *pattern
	zone     *time.Location // the crontab's zone
	runAfter bool           // a skipped time has a tick
	from     time.Time      // the earliest time
}

func newCronCalendar(wall *pattern, zone *time.Location, bounds Bounds) cronCalendar {
	byPolicy := bounds.DSTPolicy == gocron.DaylightSavingsTimeRunAfterTransition
	byDefault := bounds.DSTPolicy == gocron.DaylightSavingsTimeDefault && !wall.isHourly()
	return cronCalendar{wall: wall, zone: zone, from: bounds.earliest(),
		runAfter: byPolicy || byDefault}
}

// after searches the periods of constant UTC offset in order.
func (c cronCalendar) after(last time.Time) time.Time {
	if last.Before(c.from) {
		last = c.from.Add(-1)
	}
	for last.Before(gocronx.Never) {
		first := last.Add(1).In(c.zone)
		start, end := zoneBounds(first)
		offset, previousOffset := utcOffset(first), utcOffset(start.Add(-1).In(c.zone))
		next := c.match(last, offset)
		// The clocks went forward at start. A skipped time is found with the previous offset.
		if c.runAfter && previousOffset < offset && last.Before(start.Add(offset-previousOffset)) {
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
	next := c.wall.next(last.UTC().Add(offset))
	if next.IsZero() || !next.Add(-offset).Before(gocronx.Never) {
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
	return isOnlyTime && !c.wall.isHourly()
}

// zoneBounds is like t.ZoneBounds, but the end is always zero or later than t.
func zoneBounds(t time.Time) (start, end time.Time) {
	start, end = t.ZoneBounds()
	if !end.IsZero() && !end.After(t) { // ZoneBounds can omit the last day of a leap year
		end = end.Add(24 * time.Hour)
	}
	return start, end
}

func utcOffset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}
