//go:build !unix

package monotonic

import "time"

// Now returns the wall clock in nanoseconds, because this system has no other shared clock. A step
// of that clock distorts measurements.
func Now() int64 { return time.Now().UnixNano() }
