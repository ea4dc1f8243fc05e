package gocronx

import (
	"runtime"
	"strings"
)

const (
	// executorMethod begins the names of the methods with which gocron runs jobs.
	executorMethod = "github.com/go-co-op/gocron/v2.(*executor)."
	// maxCallers leaves room for the program's own wrappers around a locker.
	maxCallers = 64
)

// IsUnlimitedRun reports whether gocron calls the present goroutine's hook for a run that has
// needed no slot of WithLimitConcurrentJobs. gocron shows a hook none of its options, but starts
// such runs from other functions than those with a slot. The result is false for any unknown
// caller.
func IsUnlimitedRun() bool {
	var callers [maxCallers]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		method, inExecutor := strings.CutPrefix(frame.Function, executorMethod)
		if inExecutor && method != "runJob" {
			return method == "singletonModeRunner" || strings.HasPrefix(method, "start.")
		}
	}
	return false
}
