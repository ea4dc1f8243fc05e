package runs

import (
	"errors"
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

// KeepPanicStack turns a panic into a jobPanic. It must be deferred.
func KeepPanicStack() {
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

// SafeError returns the error of a run, or a substitute if that error's methods panic, as those
// of a nil pointer do. The methods are called later, where a panic would end the process.
func SafeError(err error) (safe error) {
	if err == nil {
		return nil
	}
	defer func() {
		if recover() != nil {
			safe = fmt.Errorf("schedule: the run returned a %T whose methods panic;"+
				" if that is a nil pointer, return nil instead", err)
		}
	}()
	_ = err.Error()
	_ = errors.Is(err, ErrGoexit)
	return err
}
