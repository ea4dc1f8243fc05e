package schedule

import (
	"fmt"
	"runtime/debug"
)

// A jobPanic carries the stack of a job's panic through a CheckpointStore, which may call the job
// on another goroutine.
type jobPanic struct {
	value any
	stack []byte
}

func (p *jobPanic) String() string { return fmt.Sprint(p.value) }

// keepPanicStack turns a panic into a jobPanic. It must be deferred.
func keepPanicStack() {
	if v := recover(); v != nil {
		panic(&jobPanic{v, debug.Stack()})
	}
}

// panicStack returns the stack of a panic that its caller has just recovered.
func panicStack(v any) []byte {
	if p, ok := v.(*jobPanic); ok {
		return p.stack
	}
	return debug.Stack()
}
