//go:build soakclock

package main

import "time"

// setClock sets the wall clock of this process ahead of the machine's. time.WallOffset exists only
// in binaries that soak/build makes.
func setClock(ahead time.Duration) error {
	time.WallOffset.Store(int64(ahead))
	return nil
}
