package elector

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// stepDownWait is how long Close and Resign wait for the work under Term. It is short, because the
// work itself may have called them.
const stepDownWait = time.Second

// A termWork counts the contexts from Term whose cancel function has not been called. Its zero
// value is ready to use.
type termWork struct {
	mu      sync.Mutex // guards the fields below
	running int
	onIdle  context.CancelFunc // set by drain
}

// begin counts a context. It returns false once drain has been called.
func (w *termWork) begin() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.onIdle != nil {
		return false
	}
	w.running++
	return true
}

// end undoes a successful begin.
func (w *termWork) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running--
	if w.running == 0 && w.onIdle != nil {
		w.onIdle()
	}
}

// drain refuses new work, and returns a context that ends when none is left. Call it once.
func (w *termWork) drain() context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	idle, onIdle := context.WithCancel(context.Background())
	w.onIdle = onIdle
	if w.running == 0 {
		onIdle()
	}
	return idle
}

// release gives up the lease once the work under Term has stopped, and then closes t.released. If
// that takes longer than stepDownWait, release returns nil, and the rest happens in the background.
//
// Suppose that a deploy closes the Elector at 03:00:00, and that a run needs until 03:00:03 to
// stop. If the lease were released at once, the next leader would work beside that run. But no
// replica starts a tick meanwhile, so the lease stays for at most its TTL, as after a crash.
func (e *Elector) release(ctx context.Context, t *term) error {
	idle := t.work.drain()
	limit, cancel := context.WithTimeout(idle, e.ttl)
	unlock := func() error {
		defer close(t.released)
		defer cancel()
		return t.lock.Unlock(ctx)
	}
	if clock.Sleep(idle, min(stepDownWait, e.ttl/2)); idle.Err() != nil {
		return unlock()
	}
	context.AfterFunc(limit, func() {
		overdue := errors.Is(limit.Err(), context.DeadlineExceeded)
		_ = unlock() // the client repeats a release that fails
		if overdue {
			e.access.Logger.Warn("schedule: lease released, although work under Elector.Term has not"+
				" called its cancel function; that work may overlap the next leader's", "name", e.name,
				"advice", "let the work return when its context ends, and then call cancel")
		}
	})
	return nil
}
