package spec

import (
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// A calendar computes the scheduled times of a job. Some of gocron's own times depend on when a
// replica started, so gocron gets all its times from a calendar instead.
type calendar interface {
	after(last time.Time) time.Time // the first time after last, or gocronx.Never
}

// A grid is a calendar of the multiples of an interval since the Unix epoch.
type grid struct {
	interval time.Duration
	from     time.Time // the earliest time; zero: no limit
}

// maxGridTime is the last time, in 2262, that fits into an int64 of nanoseconds since the epoch. A
// grid ends there.
var maxGridTime = time.Unix(0, math.MaxInt64)

func (g grid) after(last time.Time) time.Time {
	if !g.from.Before(maxGridTime) {
		return gocronx.Never
	}
	if next := LastOnGrid(last, g.interval).Add(g.interval); !next.Before(g.from) {
		return next
	}
	first := LastOnGrid(g.from, g.interval)
	if first.Before(g.from) {
		first = first.Add(g.interval)
	}
	return first
}

// A timeList is a calendar with a fixed, sorted list of times.
type timeList []time.Time

func (s timeList) after(last time.Time) time.Time {
	i, found := slices.BinarySearchFunc(s, last, time.Time.Compare)
	if found {
		i++
	}
	if i == len(s) {
		return gocronx.Never
	}
	return s[i]
}

// LastOnGrid returns the last multiple of the interval since the epoch that is not after t.
func LastOnGrid(t time.Time, interval time.Duration) time.Time {
	nanos := t.UnixNano()
	remainder := nanos % int64(interval)
	if remainder < 0 {
		remainder += int64(interval)
	}
	return time.Unix(0, nanos-remainder).UTC()
}
