package quorum

import (
	"testing"
	"unsafe"
)

// TestWhatALockAndItsUnlockTake limits the memory for a lock and its unlock, because with many
// callers allocation and garbage collection take much of the processor time. Go rounds the sizes up
// to 1,024 and 768 bytes, of which it uses eight itself.
func TestWhatALockAndItsUnlockTake(t *testing.T) {
	t.Parallel()
	for what, size := range map[string][2]uintptr{
		"an attempt at five nodes": {unsafe.Sizeof(attemptOfFive{}), 1024 - 8},
		"a release":                {unsafe.Sizeof(releaseRound{}), 768 - 8},
	} {
		if size[0] > size[1] {
			t.Errorf("%s takes %d bytes, want %d at most", what, size[0], size[1])
		}
	}
}
