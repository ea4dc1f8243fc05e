package inspect

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// A refresher runs one function at a time, and at most once per cacheTTL.
type refresher struct {
	mu    sync.Mutex    // guards the fields below
	done  chan struct{} // closed when the latest call has finished
	busy  bool
	ended time.Time
}

// start calls work in the background, unless a call is in flight or finished within cacheTTL. It
// returns a channel that is closed when the latest call has finished.
//
// The call is not tied to a request, so one canceled request does not affect the others. The node
// timeouts bound its duration.
func (r *refresher) start(work func()) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.busy || time.Since(r.ended) < cacheTTL {
		return r.done
	}
	r.busy = true
	r.done = make(chan struct{})
	go func() {
		work()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.busy = false
		r.ended = time.Now()
		close(r.done)
	}()
	return r.done
}

// await reports whether done was closed within d, and before ctx ended.
func await(ctx context.Context, done <-chan struct{}, d time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(clock.TimerDelay(d)):
	case <-ctx.Done():
	}
	return false
}
