package runs

import (
	"errors"

	"github.com/quorumlock/quorumlock/redlock"
)

// ErrGoexit is the error of a run whose function has ended its goroutine.
var ErrGoexit = errors.New("schedule: run called runtime.Goexit")

// ErrShutDown says that a scheduler starts no more runs.
var ErrShutDown error = shutDownError{}

// A shutDownError matches redlock.ErrClosed. It has its own text because the client is still open.
type shutDownError struct{}

func (shutDownError) Error() string { return "schedule: the scheduler was shut down" }
func (shutDownError) Unwrap() error { return redlock.ErrClosed }
