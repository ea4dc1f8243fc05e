package seeded

import (
	"runtime/debug"
	"testing"
)

// Main is the TestMain of a package of simulations. It makes garbage collection less frequent,
// because a simulation has a small heap and mostly short-lived allocations.
func Main(m *testing.M) {
	debug.SetGCPercent(400)
	runOnDeepStack(m, 64)
}

// runOnDeepStack runs the tests with 64 KiB of stack in use for each level. The runtime starts
// goroutines with the average stack size, so the many short-lived ones then need not grow theirs.
func runOnDeepStack(m *testing.M, levels int) byte {
	var frame [64 << 10]byte
	if levels == 0 {
		m.Run()
	} else {
		frame[levels] = runOnDeepStack(m, levels-1)
	}
	return frame[levels/2]
}
