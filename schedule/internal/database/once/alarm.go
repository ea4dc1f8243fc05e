package once

import (
	"context"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
)

// An alarm calls a function repeatedly. Each call returns the time of the next call, and calls
// never overlap. Between calls the alarm has no goroutine, because a replica may have very many
// jobs.
type alarm struct {
	mu      sync.Mutex      // guards the fields below
	timer   clockwork.Timer // nil before start
	cancel  func()
	rung    bool // ring has found a call in progress
	stopped bool
}

// start makes the first call at once. The calls end with ctx, or after stop.
func (a *alarm) start(
	ctx context.Context, clock clockwork.Clock, step func(context.Context) (next time.Time),
) {
	a.mu.Lock()
	defer a.mu.Unlock()
	// A job can be removed while the Scheduler starts, so that stop comes first.
	if a.timer != nil || a.stopped {
		return
	}
	ctx, a.cancel = context.WithCancel(ctx)
	context.AfterFunc(ctx, a.stop)
	a.timer = clock.AfterFunc(0, func() {
		wait := clock.Until(step(ctx))
		a.mu.Lock()
		defer a.mu.Unlock()
		// A ring during the call may announce a change that the call has missed, such as a Skip.
		if a.rung || wait < 0 {
			a.rung = false
			wait = 0
		}
		if ctx.Err() == nil {
			a.timer.Reset(wait)
		}
	})
}

// ring brings the next call forward.
func (a *alarm) ring() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.timer == nil {
		return
	}
	wasWaiting := a.timer.Stop()
	a.rung = !wasWaiting
	if wasWaiting {
		a.timer.Reset(0)
	}
}

func (a *alarm) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = true
	if a.timer != nil {
		a.cancel()
		a.timer.Stop()
	}
}

func (a *alarm) isStopped() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stopped
}
