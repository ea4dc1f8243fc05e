package spec

import (
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// NextTimes returns the first n scheduled times later than after, as gocron would list them if it
// were started then. Without Bounds.StopAt, a schedule that ends is padded with gocronx.Never.
func (s Spec) NextTimes(after time.Time, n int) []time.Time {
	list, ok := s.lister(after)
	if !ok {
		return nil
	}
	times, _ := list(n)
	return times
}

// DueTimes returns the scheduled times later than after, at least up to the first that is not yet
// due at now.
func (s Spec) DueTimes(after, now time.Time) gocronx.RunTimes {
	list, ok := s.lister(after)
	if !ok {
		return gocronx.RunTimes{}
	}
	times, _ := gocronx.FindDue(list, now)
	return times
}

// lister returns a function that lists the scheduled times later than after. ok is false if the
// schedule had ended by then, or is invalid.
func (s Spec) lister(after time.Time) (_ gocronx.Lister, ok bool) {
	c := s.calendarAt(after)
	if c == nil || s.HasEnded(after) {
		return nil, false
	}
	location, stop := s.Location, s.gocronStop()
	return func(n int) (all []time.Time, _ error) {
		all = make([]time.Time, 0, min(n, Lookahead))
		for at := after; len(all) < n; all = append(all, at) {
			at = c.after(at).In(location)
			if !stop.IsZero() && !at.Before(stop) {
				break
			}
		}
		return all, nil
	}, true
}

// Parsed returns a Spec that New has not made with its calendar, so that a listing need not parse
// the schedule again. The caller must no longer change what affects the times. A one-time job and
// one with a stride stay as they are, because their calendars depend on when they are asked.
func (s Spec) Parsed(now time.Time) Spec {
	if s.Stride() == 1 && !s.IsOneTime() {
		s.calendar = s.calendarAt(now)
	}
	return s
}

// calendarAt returns the calendar, also of a Spec that New has not made. It can return nil.
func (s Spec) calendarAt(now time.Time) calendar {
	if s.calendar != nil {
		return s.calendar
	}
	parsed, _ := s.reparse(now)
	if cron, ok := parsed.calendar.(cronCalendar); ok {
		cron.zone = s.zoneOfTimes()
		return cron
	}
	return parsed.calendar
}

// ShortestInterval returns the shortest time between the next few ticks. It returns 0 if fewer
// than two ticks are left, or if the Spec was not made by New.
func (s Spec) ShortestInterval(now time.Time) (shortest time.Duration) {
	if s.upcoming == nil {
		return 0
	}
	at := s.upcoming.after(now.In(s.Location))
	for i := 0; i < 4 && at.Before(gocronx.Never); i++ {
		next := s.upcoming.after(at.In(s.Location))
		if gap := next.Sub(at); next.Before(gocronx.Never) && (shortest == 0 || gap < shortest) {
			shortest = gap
		}
		at = next
	}
	return shortest
}

// LongestInterval returns the longest time between two ticks, at most limit. It returns limit
// unless the schedule is an interval or repeats every hour. The result does not depend on the
// present time, so all replicas agree on it. New must have made the Spec.
func (s Spec) LongestInterval(limit time.Duration) (longest time.Duration) {
	switch c := s.baseCalendar().(type) {
	case grid:
		return min(c.interval, limit)
	case cronCalendar:
		cron, _ := s.Schedule.(gocron.CronJobSchedule)
		fields := strings.Join(strings.Fields(strings.ReplaceAll(cron.Crontab, "?", "*")), " ")
		if !strings.HasSuffix(fields, " * * * *") {
			break
		}
		first := c.wall.next(time.Unix(0, 0).UTC())
		for at := first; at.Sub(first) < time.Hour; {
			next := c.wall.next(at)
			longest = max(longest, next.Sub(at))
			at = next
		}
		return min(longest, limit)
	}
	return limit
}

// PastTimes holds the recent scheduled times of a job. It also holds the next few, so that several
// scans for missed ticks can reuse it.
type PastTimes struct {
	after     time.Time   // the exclusive start that was asked for
	all       []time.Time // oldest first
	ends      bool        // the schedule has no times beyond all
	truncated bool        // there were too many times, so the oldest are omitted
}

const (
	// Spec.PastTimes first lists the times within firstWindow before now, then makes the window
	// windowGrowth times longer until it has too many times. So a job that ticks every second does
	// not enumerate a whole week, but always gets the times within firstWindow.
	firstWindow  = 10 * time.Minute
	windowGrowth = 8
	// Lookahead is how many future times a PastTimes holds at most.
	Lookahead = 32
)

// PastTimes lists the scheduled times from after (exclusive) to now, and at least the next two.
func (s Spec) PastTimes(after, now time.Time) *PastTimes {
	p := &PastTimes{after: after}
	for window := firstWindow; ; window *= windowGrowth {
		from := now.Add(-window)
		if list, ok := s.lister(from); ok {
			p.fill(&s, list, from, now)
		}
		if p.truncated || !from.After(after) {
			return p
		}
	}
}

// fill replaces the times with those of list, which starts at from. If list has too many, fill
// keeps the previous times and sets p.truncated.
func (p *PastTimes) fill(s *Spec, list gocronx.Lister, from, now time.Time) {
	times, err := gocronx.FindDue(list, now)
	p.truncated = err != nil || (times.Next.IsZero() && len(times.All) >= gocronx.MaxTimes)
	if p.truncated {
		return
	}
	p.ends = times.Next.IsZero()
	if !p.ends {
		n := slices.Index(times.All, times.Next) + s.lookahead(times.All)
		if len(times.All) < n {
			listed, _ := list(n)
			times = gocronx.Split(listed, now)
		}
		times.All = times.All[:min(n, len(times.All))]
	}
	from = clock.Later(from, p.after)
	p.all = nil
	for _, at := range times.All {
		if at.After(from) && s.Includes(at) {
			p.all = append(p.all, at.UTC())
		}
	}
}

// lookahead returns how many future times are worth their memory, given some consecutive times.
// Only a Spec from New knows its start time. Any other must look past a start time that lies some
// ticks ahead, or its scans would find no next tick, and sleep for an hour.
func (s *Spec) lookahead(times []time.Time) int {
	if n := len(times); s.upcoming != nil && n > 1 && times[n-1].Sub(times[n-2]) > time.Minute {
		return 2
	}
	return Lookahead
}

// All returns the times, oldest first.
func (p *PastTimes) All() []time.Time { return p.all }

// Since returns the times later than after.
func (p *PastTimes) Since(after time.Time) []time.Time {
	i, _ := slices.BinarySearchFunc(p.all, after.Add(1), time.Time.Compare)
	return p.all[i:]
}

// Covers reports whether p can be reused for the period from after to now. That requires the next
// two times as well. A nil PastTimes covers nothing.
func (p *PastTimes) Covers(after, now time.Time) bool {
	if p == nil || after.Before(p.after) {
		return false
	}
	hasNextTwo := len(p.all) > 1 && p.all[len(p.all)-2].After(now)
	return p.ends || hasNextTwo
}

// Has reports whether the schedule has a tick in the millisecond of at.
func (s Spec) Has(at time.Time) bool {
	next := s.NextTimes(at.Truncate(time.Millisecond).Add(-time.Nanosecond), 1)
	return len(next) > 0 && next[0].UnixMilli() == at.UnixMilli() && s.Includes(next[0])
}

// LastTime returns the newest scheduled time in (after, until], or zero. It bisects the period, so
// its cost does not depend on the number of ticks.
func (s Spec) LastTime(after, until time.Time) (last time.Time) {
	for from := after; ; from = after.Add(until.Sub(after) / 2) {
		next := s.NextTimes(from, 2)
		if len(next) > 0 && !next[0].After(until) && s.Includes(next[0]) {
			if len(next) == 1 || next[1].After(until) {
				return next[0]
			}
			last = next[0]
			after = next[0]
		} else {
			until = from
		}
		if last.IsZero() || until.Sub(after) < MinInterval {
			return last
		}
	}
}

// WithoutStart returns a schedule that also has the recurring times before Bounds.StartAt. New must
// have made the Spec, without an offset.
func (s Spec) WithoutStart() Spec {
	if s.Bounds.StartAt.IsZero() {
		return s
	}
	s.Bounds.StartAt = time.Time{}
	switch c := s.calendar.(type) {
	case grid:
		s.setCalendar(grid{interval: c.interval})
	case cronCalendar:
		c.from = time.Time{}
		s.setCalendar(c)
	case dayCalendar:
		c.from = time.Time{}
		s.setCalendar(c)
	}
	return s
}

// HasOneTick reports whether the schedule is that of a one-time job with a single time.
func (s Spec) HasOneTick() bool {
	once, _ := s.Schedule.(gocron.OneTimeJobSchedule)
	return len(once.StartAt) == 1
}

// IsOneTime reports whether the schedule is a list of times.
func (s Spec) IsOneTime() bool {
	_, once := s.Schedule.(gocron.OneTimeJobSchedule)
	return once
}
