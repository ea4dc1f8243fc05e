//go:build !unix

package cpu

import "time"

// Used returns 0, because CPU time is not available on this system.
func Used() time.Duration { return 0 }
