// Package clock reads both clocks of this machine at once.
//
// Go's monotonic clock stands still while a machine is suspended, and the wall clock can be
// stepped. So elapsed time is the larger of what the two show. Then a wrong clock can only end a
// lock too early, never too late.
//
// Tests use a Clock of their own to simulate a suspended machine or a stepped wall clock, because
// in a synctest bubble both clocks move together.
package clock

import "time"

// A Reading is what both clocks showed at one moment.
type Reading struct {
	Mono time.Duration // since the process started
	Wall time.Duration // since the Unix epoch
}

// A Clock reads both clocks.
type Clock interface{ Now() Reading }

// Since returns how much time has passed from earlier to r, by the clock that shows more.
func (r Reading) Since(earlier Reading) time.Duration {
	return max(r.Mono-earlier.Mono, r.Wall-earlier.Wall)
}

// Add returns the reading d later on both clocks.
func (r Reading) Add(d time.Duration) Reading {
	return Reading{Mono: r.Mono + d, Wall: r.Wall + d}
}

// Until returns how much time is left from r until end, by the clock that shows less.
func (r Reading) Until(end Reading) time.Duration {
	return min(end.Mono-r.Mono, end.Wall-r.Wall)
}

// Time returns the reading of the wall clock, as a time without a monotonic reading.
func (r Reading) Time() time.Time { return time.Unix(0, int64(r.Wall)) }

// IsZero reports whether r is the zero Reading.
func (r Reading) IsZero() bool { return r == Reading{} }

// start is the moment that monotonic readings count from.
var start = time.Now()

// System is the machine's own pair of clocks.
type System struct{}

// Now reads both clocks with one call of time.Now.
func (System) Now() Reading {
	now := time.Now()
	return Reading{Mono: now.Sub(start), Wall: time.Duration(now.UnixNano())}
}

// Ahead returns d for a timer, or a nanosecond if d is over. In a synctest bubble a timer that is due
// already runs on the thread that sets it, and two of those at once crash Go's race detector
// (golang/go#78156).
func Ahead(d time.Duration) time.Duration { return max(d, time.Nanosecond) }
