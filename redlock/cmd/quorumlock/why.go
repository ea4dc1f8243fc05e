package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // for the time zones of jobs, if the machine has no zone database

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// why shows the status of the ticks in the given minute, or in the given second if the time has
// seconds. It reads the time as UTC first, and then in the job's time zone. If neither matches a
// recorded tick, it names the nearest tick.
func (t *tool) why(ctx context.Context) error {
	job, now := t.args[0], time.Now().UTC()
	query, err := parseTime(strings.Join(t.args[1:], " "), now)
	if err != nil {
		return err
	}
	c, err := t.client()
	if err != nil {
		return err
	}
	defer c.Close()
	h, err := readJob(ctx, c, job, ledger.MaxTicks, query.from.UnixMilli())
	pause := pauseLineOf(h)
	defer t.showPause(job, pause)
	ticks, zone := findTicks(h, query, now)
	for _, f := range ticks {
		line := tickLineOf(job, f)
		line.Pause = pause
		if zone != time.UTC {
			line.Zone = zone.String()
		}
		t.out.text("%s at %s: %s\n", printable(job), timeIn(f.At, zone), printable(describeTick(f)))
		t.out.object(line)
	}
	if zone != time.UTC {
		t.out.text("No tick is recorded at %s UTC, so the time was read in the job's zone.\n",
			displayTime(query.from))
	}
	switch {
	case len(ticks) > 0, err != nil:
		return err
	case h.Schedule == "" && h.Since.IsZero():
		return t.noHistoryError(ctx, c, job, h)
	}
	line, err := describeNoTick(job, h, query, now)
	line.Pause = pause
	t.out.object(line)
	return fmt.Errorf("%w%s", err, nextLine(missingVotes(c.Nodes(ctx))))
}

// findTicks returns the recorded ticks that fit the query in UTC, or else in the job's zone. It
// also returns the zone in which they fit, which is UTC if there are none.
func findTicks(
	h ledger.JobHistory, query timeQuery, now time.Time,
) (ticks []ledger.TickStatus, zone *time.Location) {
	for _, zone := range []*time.Location{time.UTC, query.fallbackZone(h)} {
		local := query.in(zone, now)
		for _, f := range h.Ticks {
			since := wallClock(f.At, zone).Sub(local.from)
			if f.Token > 0 && since >= 0 && since < local.within {
				ticks = append(ticks, f)
			}
		}
		if len(ticks) > 0 {
			return ticks, zone
		}
	}
	return nil, time.UTC
}

// describeNoTick returns the JSON output and the error for a time without a recorded tick. The
// nodes do not know whether a tick was due at that time.
func describeNoTick(
	job string, h ledger.JobHistory, query timeQuery, now time.Time,
) (tickLine, error) {
	zone := query.fallbackZone(h)
	f := ledger.TickStatus{At: query.from}
	for _, tick := range h.Ticks {
		if tick.At.Equal(query.from) {
			f = tick
		}
	}
	what := f.String()
	switch {
	case f.Status == ledger.StatusUnknown && f.At.Before(h.Since):
		what = fmt.Sprintf("the history is complete only since %s UTC", displayTime(h.Since))
	case f.At.After(now):
		what = "that time is in the future"
	case f.Status == ledger.StatusMissed:
		what = "either no tick was due then, or no replica ran it"
	}
	line := tickLineOf(job, f)
	text := fmt.Sprintf("no tick of %s is recorded at %s UTC: %s; its schedule: %s",
		safetext.Quoted(job), displayTime(f.At), what, orDash(printable(h.Schedule)))
	if near, ok := nearest(h.Ticks, query, zone, now); ok {
		nearLine := tickLineOf(job, near)
		line.Nearest = &nearLine
		text += fmt.Sprintf("\nnearest tick: %s: %s", timeIn(near.At, zone),
			printable(describeTick(near)))
	}
	return line, errors.New(text)
}

// nearest returns the recorded tick that is closest to a time, in UTC or in the job's zone.
func nearest(
	ticks []ledger.TickStatus, query timeQuery, zone *time.Location, now time.Time,
) (near ledger.TickStatus, ok bool) {
	local := query.in(zone, now)
	var minDistance time.Duration
	for _, f := range ticks {
		distance := min(f.At.Sub(query.from).Abs(), wallClock(f.At, zone).Sub(local.from).Abs())
		if f.Token > 0 && (!ok || distance < minDistance) {
			near, minDistance, ok = f, distance, true
		}
	}
	return near, ok
}

// zoneOf returns the time zone that the description of a schedule names, as in "every day at 03:00,
// Europe/Berlin, until ...". It returns UTC if there is none, or none that can be loaded.
func zoneOf(schedule string) *time.Location {
	for _, part := range strings.Split(schedule, ", ")[1:] {
		if at, err := time.Parse("local time (-07:00 in January)", part); err == nil {
			_, offset := at.Zone()
			return time.FixedZone(at.Format("-07:00"), offset)
		}
		if zone, err := time.LoadLocation(part); err == nil && part != "Local" {
			return zone
		}
	}
	return time.UTC
}

// wallClock returns the local time of at in zone, represented as a time in UTC.
func wallClock(at time.Time, zone *time.Location) time.Time {
	_, offset := at.In(zone).Zone()
	return at.UTC().Add(time.Duration(offset) * time.Second)
}

// timeIn formats a time in UTC, and also in zone if that is not UTC.
func timeIn(at time.Time, zone *time.Location) string {
	if zone == time.UTC {
		return displayTime(at) + " UTC"
	}
	return fmt.Sprintf("%s UTC (%s %s)", displayTime(at), displayTime(wallClock(at, zone)),
		printable(zone.String()))
}

// A timeQuery is the minute or second that the argument of why or rerun names.
type timeQuery struct {
	from      time.Time // read as UTC
	within    time.Duration
	today     bool // the argument has no date
	hasOffset bool // the argument names its zone
}

// fallbackZone returns the zone in which to read the query if no tick fits it in UTC.
func (a timeQuery) fallbackZone(h ledger.JobHistory) *time.Location {
	if a.hasOffset {
		return time.UTC
	}
	return zoneOf(h.Schedule)
}

// in returns the query for comparison with wallClock. A query without a date refers to today in
// zone.
func (a timeQuery) in(zone *time.Location, now time.Time) timeQuery {
	const day = 24 * time.Hour
	if a.today {
		a.from = wallClock(now, zone).Truncate(day).Add(a.from.Sub(a.from.Truncate(day)))
	}
	return a
}

// timeForms lists the accepted time layouts, each with the length of the period that it names.
var timeForms = []struct {
	layout string
	within time.Duration
}{
	{"15:04", time.Minute}, {"15:04:05", time.Second}, {"2006-01-02 15:04", time.Minute},
	{"2006-01-02 15:04:05", time.Second}, {"2006-01-02T15:04", time.Minute},
	{time.RFC3339, time.Second},
}

// parseTime parses the time argument of why or rerun. A time without a date means today.
func parseTime(text string, now time.Time) (timeQuery, error) {
	for _, form := range timeForms {
		if at, err := time.Parse(form.layout, text); err == nil {
			return timeQuery{from: at.UTC().Truncate(time.Millisecond), within: form.within,
				today: at.Year() == 0, hasOffset: form.layout == time.RFC3339}.in(time.UTC, now), nil
		}
	}
	return timeQuery{}, fmt.Errorf("%w: the time %s: it needs the form 15:04 (today),"+
		" \"2006-01-02 15:04\" or 2006-01-02T15:04:05Z", errUsage, safetext.Quoted(text))
}
