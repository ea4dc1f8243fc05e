package redisnode

import (
	"context"
	"net"
	"sync"
	"time"
)

// An Abortable is a context whose call can be ended at once. go-redis does not interrupt a read
// when a context ends, so Abort also closes the connection of the call. Only an Aborter supports
// this, and only if it gets the Abortable itself and not a derived context.
//
// The deadline limits reads and writes, but starts no timer. The owner must call Abort by then.
type Abortable struct {
	deadline time.Time
	done     chan struct{}

	mu      sync.Mutex // guards the fields below
	aborted bool
	conn    net.Conn // of the call in progress, or nil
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
	if a.conn != nil {
		go a.conn.Close() // with TLS, Close writes
	}
}

// use sets the connection that Abort closes. It returns false if Abort has been called.
func (a *Abortable) use(conn net.Conn) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conn = conn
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

// Value implements context.Context. An Aborter's connections have no hooks that need values.
func (a *Abortable) Value(any) any { return nil }

// CanAbort implements Aborter. The connections of a user's client cannot be closed singly.
func (n *RedisNode) CanAbort() bool { return n.pool != nil }

// run calls f on the connection. If aborted is set, the connection must not be reused, and err says
// nothing about the node.
func (c *connection) run(
	ctx context.Context, f func(context.Context, *connection) error,
) (aborted bool, err error) {
	a, ok := ctx.(*Abortable)
	if !ok {
		return false, f(ctx, c)
	}
	err = context.Canceled
	if a.use(c.netConn) {
		err = f(ctx, c)
	}
	if aborted = !a.use(nil); aborted && err != nil {
		err = context.Canceled
	}
	return aborted, err
}
