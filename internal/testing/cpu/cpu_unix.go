//go:build unix

package cpu

import (
	"syscall"
	"time"
)

// Used is what this process has used of the processors, in its own code and in the kernel.
func Used() time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
