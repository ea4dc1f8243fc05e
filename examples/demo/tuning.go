package main

import (
	"runtime"
	"runtime/debug"
)

const (
	// miniredis makes a Lua interpreter for each script, and the heaps are small. With the default
	// of 100, the collector would run very often.
	gcPercent = 400
	// A busy kernel shares the processors among threads. On one or two threads, all nodes together
	// would get the share that each would have as a process, and fall behind their requests.
	minThreads = 8
)

// tuneRuntime helps a process of the demo to keep up on a busy machine.
func tuneRuntime() {
	debug.SetGCPercent(gcPercent)
	runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), minThreads))
}
