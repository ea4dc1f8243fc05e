//go:build unix

package monotonic

import "golang.org/x/sys/unix"

// Now returns the machine's monotonic clock in nanoseconds.
func Now() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic(err) // every Unix system has this clock
	}
	return ts.Nano()
}
