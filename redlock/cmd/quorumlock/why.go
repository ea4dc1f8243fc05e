package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // for the zones of jobs, on machines without a zone database

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
)

// why shows the outcome of the ticks in a minute, or in a second if the time names one. The time is
// in UTC. If no tick is recorded there, why tries the job's time zone, and then names the nearest.
func (t *tool) why(ctx context.Context) error {
	job, now := t.args[0], time.Now().UTC()
	asked, err := parseTime(strings.Join(t.args[1:], " "), now)
	if err != nil {
		return err
	}
	c, err := t.client()
	if err != nil {
		return err
	}
	defer c.Close()
	h, err := readJob(ctx, c, job, quorum.MostTicks, asked.from.UnixMilli())
	zone := zoneOf(h.Schedule)
	if asked.hasOffset {
		zone = time.UTC
	}
	switch {
	case t.showTicks(job, h, asked, time.UTC), err != nil:
		return err
	case zone != time.UTC && t.showTicks(job, h, asked.in(zone, now), zone):
		t.out.text("No tick is recorded at %s UTC, so the time was read in the job's zone.\n",
			shownTime(asked.from))
		return nil
	case h.Schedule == "" && h.Since.IsZero():
		return t.unknown(ctx, c, job, h)
	}
	return fmt.Errorf("%w%s", t.noTick(job, h, asked, zone, now),
		nextLine(missingVotes(c.Nodes(ctx))))
}

// showTicks prints the recorded ticks at which the clocks of a zone showed the time that was asked
// for. It reports whether there are any.
func (t *tool) showTicks(job string, h quorum.JobHistory, asked askedTime, zone *time.Location) bool {
	found := false
	for _, f := range h.Ticks {
		since := wallClock(f.At, zone).Sub(asked.from)
		if f.Token > 0 && since >= 0 && since < asked.within {
			line := tickLineOf(job, f)
			if zone != time.UTC {
				line.Zone = zone.String()
			}
			t.out.text("%s at %s: %s\n", printable(job), timeIn(f.At, zone), printable(f.String()))
			t.out.object(line)
			found = true
		}
	}
	return found
}

// noTick is the error for a time without a recorded tick. The nodes do not know whether one was due.
func (t *tool) noTick(
	job string, h quorum.JobHistory, asked askedTime, zone *time.Location, now time.Time,
) error {
	f := quorum.TickFate{At: asked.from}
	for _, tick := range h.Ticks {
		if tick.At.Equal(asked.from) {
			f = tick
		}
	}
	what := f.String()
	switch {
	case f.Fate == quorum.FateUnknown && f.At.Before(h.Since):
		what = fmt.Sprintf("the history is complete only since %s UTC", shownTime(h.Since))
	case f.At.After(now):
		what = "that time is in the future"
	case f.Fate == quorum.FateMissed:
		what = "either no tick was due then, or no replica ran it"
	}
	line := tickLineOf(job, f)
	text := fmt.Sprintf("no tick of %s is recorded at %s UTC: %s; its schedule: %s",
		safetext.Quoted(job), shownTime(f.At), what, orDash(printable(h.Schedule)))
	if near, ok := nearest(h.Ticks, asked, zone, now); ok {
		nearLine := tickLineOf(job, near)
		line.Nearest = &nearLine
		text += fmt.Sprintf("\nnearest tick: %s: %s", timeIn(near.At, zone), printable(near.String()))
	}
	t.out.object(line)
	return errors.New(text)
}

// nearest returns the recorded tick that is closest to a time, in UTC or in the job's zone.
func nearest(
	ticks []quorum.TickFate, asked askedTime, zone *time.Location, now time.Time,
) (near quorum.TickFate, ok bool) {
	local := asked.in(zone, now)
	var least time.Duration
	for _, f := range ticks {
		apart := min(f.At.Sub(asked.from).Abs(), wallClock(f.At, zone).Sub(local.from).Abs())
		if f.Token > 0 && (!ok || apart < least) {
			near, least, ok = f, apart, true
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

// wallClock returns what the clocks of a zone show at a time, as a time in UTC.
func wallClock(at time.Time, zone *time.Location) time.Time {
	_, offset := at.In(zone).Zone()
	return at.UTC().Add(time.Duration(offset) * time.Second)
}

// timeIn is a time for people: in UTC, and also in the zone if that is another.
func timeIn(at time.Time, zone *time.Location) string {
	if zone == time.UTC {
		return shownTime(at) + " UTC"
	}
	return fmt.Sprintf("%s UTC (%s %s)", shownTime(at), shownTime(wallClock(at, zone)),
		printable(zone.String()))
}

// An askedTime is the minute or second that the argument of why names.
type askedTime struct {
	from      time.Time // read as UTC
	within    time.Duration
	today     bool // the argument has no date
	hasOffset bool // the argument names its zone
}

// in returns the time for comparison with wallClock: without a date it is of today in the zone.
func (a askedTime) in(zone *time.Location, now time.Time) askedTime {
	const day = 24 * time.Hour
	if a.today {
		a.from = wallClock(now, zone).Truncate(day).Add(a.from.Sub(a.from.Truncate(day)))
	}
	return a
}

// The forms of a time, and how long a time in each is meant to be.
var timeForms = []struct {
	layout string
	within time.Duration
}{
	{"15:04", time.Minute}, {"15:04:05", time.Second}, {"2006-01-02 15:04", time.Minute},
	{"2006-01-02 15:04:05", time.Second}, {"2006-01-02T15:04", time.Minute},
	{time.RFC3339, time.Second},
}

// parseTime reads a time as people type it. One without a day is of today.
func parseTime(text string, now time.Time) (askedTime, error) {
	for _, form := range timeForms {
		if at, err := time.Parse(form.layout, text); err == nil {
			return askedTime{from: at.UTC().Truncate(time.Millisecond), within: form.within,
				today: at.Year() == 0, hasOffset: form.layout == time.RFC3339}.in(time.UTC, now), nil
		}
	}
	return askedTime{}, fmt.Errorf("%w: the time %s: it needs the form 15:04 (today),"+
		" \"2006-01-02 15:04\" or 2006-01-02T15:04:05Z", errUsage, safetext.Quoted(text))
}
