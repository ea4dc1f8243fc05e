package member

import "errors"

// ErrStopped is the error of calls that were in progress when the engine was stopped.
var ErrStopped = errors.New("quorum: engine stopped")

// A NodeErr is the reason why a node did not vote or answer.
type NodeErr struct {
	Node int
	Err  error
}
