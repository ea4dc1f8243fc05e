package spec

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// Offset returns by how much a spread delays the ticks of a job: a whole number of seconds below
// spread, or 0 if spread is less than a second. All replicas must get the same result, and it is
// part of the description, so the formula must never change.
func Offset(job string, spread time.Duration) time.Duration {
	if spread < time.Second {
		return 0
	}
	hash := sha256.Sum256([]byte(job))
	seconds := binary.BigEndian.Uint64(hash[:]) % uint64(spread/time.Second)
	return time.Duration(seconds) * time.Second
}

// A shifted calendar has the times of another calendar, each later by the same offset. The offset
// is elapsed time, so it adds and removes no tick when the clocks change.
type shifted struct {
	base   calendar
	offset time.Duration
}

func (s shifted) after(last time.Time) time.Time {
	if next := s.base.after(last.Add(-s.offset)); next.Before(gocronx.Never) {
		return next.Add(s.offset)
	}
	return gocronx.Never
}

// baseCalendar returns the calendar without its offset.
func (s Spec) baseCalendar() calendar {
	if spread, ok := s.calendar.(shifted); ok {
		return spread.base
	}
	return s.calendar
}
