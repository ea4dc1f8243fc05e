package spec

import (
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// For some schedules gocron has times that depend on when a replica started. For these it gets the
// times from calendars of ours, as what it calls a cron implementation.

// A calendar returns the first instant after a given one.
type calendar interface {
	after(last time.Time) time.Time // the variable never, if there are no more
}

// A grid has all multiples of an interval since the epoch that are not before from.
type grid struct {
	interval time.Duration
	from     time.Time // zero: all
}

// latest is the last instant that can be counted in nanoseconds since the epoch, in 2262. A grid
// ends there.
var latest = time.Unix(0, math.MaxInt64)

func (g grid) after(last time.Time) time.Time {
	if !g.from.Before(latest) {
		return gocronx.Never
	}
	if next := GridFloor(last, g.interval).Add(g.interval); !next.Before(g.from) {
		return next
	}
	first := GridFloor(g.from, g.interval)
	if first.Before(g.from) {
		first = first.Add(g.interval)
	}
	return first
}

// instants is a calendar with a fixed list, in order.
type instants []time.Time

func (s instants) after(last time.Time) time.Time {
	i, found := slices.BinarySearchFunc(s, last, time.Time.Compare)
	if found {
		i++
	}
	if i == len(s) {
		return gocronx.Never
	}
	return s[i]
}

// A cron makes a calendar into a gocron.Cron, in the scheduler's location.
type cron struct {
	calendar calendar
	location *time.Location
}

// IsValid is for gocron.Cron. It finds no faults, because the schedule was checked before.
func (cron) IsValid(string, *time.Location, time.Time) error { return nil }

// Next is for gocron.Cron. If two instants in a row have the same text on the wall clock, gocron
// takes the second for a repetition and leaves it out. Here both are ticks. So the second one gets
// a time zone of its own, in which its text is different.
func (c cron) Next(last time.Time) time.Time {
	next := c.calendar.after(last.In(c.location)).In(c.location)
	if sameText(last, next) {
		_, offset := next.Zone()
		next = next.In(time.FixedZone("", offset+1))
	}
	return next
}

func sameText(a, b time.Time) bool {
	return a.Format(time.DateTime) == b.Format(time.DateTime)
}

// GridFloor returns the last multiple of the interval since the epoch that is not after t.
func GridFloor(t time.Time, interval time.Duration) time.Time {
	since := t.UnixNano()
	into := since % int64(interval)
	if into < 0 {
		into += int64(interval)
	}
	return time.Unix(0, since-into).UTC()
}
