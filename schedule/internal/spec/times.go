package spec

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// NextTimes returns the first n scheduled times after a moment, as gocron would list them if it
// were started then. Without Bounds.StopAt, a schedule that ends is padded with gocronx.Never.
func (s Spec) NextTimes(after time.Time, n int) []time.Time {
	list, ok := s.lister(after)
	if !ok {
		return nil
	}
	times, _ := list(n)
	return times
}

// DueTimes returns the scheduled times after a moment, at least up to the first that is not yet
// due at now.
func (s Spec) DueTimes(after, now time.Time) gocronx.RunTimes {
	list, ok := s.lister(after)
	if !ok {
		return gocronx.RunTimes{}
	}
	times, _ := gocronx.FindDue(list, now)
	return times
}

// lister returns a function that lists the scheduled times after a moment. ok is false if the
// schedule had ended by then.
func (s Spec) lister(after time.Time) (_ gocronx.Lister, ok bool) {
	fresh, _ := s.again(after)
	if fresh.calendar == nil {
		return nil, false
	}
	times, end := cron{fresh.calendar, s.Location}, s.end()
	return func(n int) (all []time.Time, _ error) {
		for at := after.In(s.Location); len(all) < n; all = append(all, at) {
			if at = times.Next(at); !end.IsZero() && !at.Before(end) {
				break
			}
		}
		return all, nil
	}, true
}

// ShortestInterval returns the least time between the next few ticks. It is 0 if there are fewer than
// two, or if only gocron knows them.
func (p Spec) ShortestInterval(now time.Time) (least time.Duration) {
	if p.calendar == nil {
		return 0
	}
	at := p.calendar.after(now.In(p.Location))
	for i := 0; i < 4 && at.Before(gocronx.Never); i++ {
		next := p.calendar.after(at.In(p.Location))
		if gap := next.Sub(at); next.Before(gocronx.Never) && (least == 0 || gap < least) {
			least = gap
		}
		at = next
	}
	return least
}
