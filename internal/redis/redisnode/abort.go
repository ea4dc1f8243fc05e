package redisnode

import (
	"context"
	"sync"
	"time"
)

// An Abortable is a context whose call can be ended at once. go-redis does not interrupt a read
// when a context ends, so Abort also interrupts the wire of the call. Only a node that CanAbort
// supports this, and only if it gets the Abortable itself and not a derived context.
//
// The deadline limits reads and writes, but starts no timer. The owner must call Abort by then.
type Abortable struct {
	deadline time.Time
	done     chan struct{}

	mu      sync.Mutex // guards the fields below
	aborted bool
	wire    Wire // of the call in progress, or nil
}

// A Wire is the socket of a call.
type Wire interface {
	// Interrupt ends the wait for a reply. It does not block.
	Interrupt()
}

// NewAbortable returns a context for calls that run one after another.
func NewAbortable(deadline time.Time) *Abortable {
	return &Abortable{deadline: deadline, done: make(chan struct{})}
}

// Abort ends the context and its call. The node may still run the call. Abort does not block, and
// may be called again.
func (a *Abortable) Abort() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.aborted {
		return
	}
	a.aborted = true
	close(a.done)
	if a.wire != nil {
		a.wire.Interrupt()
	}
}

// Use sets the wire that Abort interrupts. It returns false if Abort has been called.
func (a *Abortable) Use(w Wire) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wire = w
	return !a.aborted
}

// Deadline implements context.Context.
func (a *Abortable) Deadline() (time.Time, bool) { return a.deadline, true }

// Done implements context.Context.
func (a *Abortable) Done() <-chan struct{} { return a.done }

// Err implements context.Context.
func (a *Abortable) Err() error {
	select {
	case <-a.done:
		return context.Canceled
	default:
		return nil
	}
}

// Value implements context.Context. A node that CanAbort has no hooks that need values.
func (a *Abortable) Value(any) any { return nil }
