//go:build !unix

package cpu

import "time"

// Used is 0: not known here.
func Used() time.Duration { return 0 }
