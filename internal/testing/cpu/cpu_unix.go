//go:build unix

package cpu

import (
	"syscall"
	"time"
)

// Used returns the user and system CPU time of this process.
func Used() time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
