// Package clock reads the monotonic clock and the wall clock together.
//
// Go's monotonic clock stops while a machine is suspended, and the wall clock can be stepped. This
// package therefore takes the larger of the two elapsed times. A wrong clock can then only end a
// lock too early, never too late.
//
// Tests supply their own Clock to simulate a suspended machine or a stepped wall clock, because
// both clocks move together in a synctest bubble.
//
// The package imports no other package of this module.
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

// start is the origin of monotonic readings.
var start = time.Now()

// System is the Clock of this machine.
type System struct{}

// Now reads both clocks with one call of time.Now.
func (System) Now() Reading {
	now := time.Now()
	return Reading{Mono: now.Sub(start), Wall: time.Duration(now.UnixNano())}
}

// TimerDelay returns d, but at least one nanosecond. In a synctest bubble, a timer that is already
// due runs on the thread that sets it, and two such timers at once crash Go's race detector
// (golang/go#78156).
func TimerDelay(d time.Duration) time.Duration { return max(d, time.Nanosecond) }
