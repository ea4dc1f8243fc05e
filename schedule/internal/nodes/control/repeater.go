package control

import (
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// A repeater calls a function again and again, one call at a time. It has no goroutine between two
// calls, because a Locker learns only late that its scheduler was shut down. The zero value is
// ready for start.
type repeater struct {
	calls sync.WaitGroup // the call in progress

	mu      sync.Mutex  // guards the fields below
	timer   *time.Timer // for the next call; nil before start and after stop
	endedAt time.Time   // of the last call
	again   bool        // soon was called during the current call
}

// start makes the first call at once, in a new goroutine. Each call returns the time until the
// next one.
func (r *repeater) start(call func() (wait time.Duration)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timer = time.AfterFunc(clock.TimerDelay(0), func() {
		if r.begin() {
			defer r.calls.Done()
			r.end(call())
		}
	})
}

func (r *repeater) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer == nil {
		return false
	}
	r.again = false
	r.calls.Add(1)
	return true
}

func (r *repeater) end(wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endedAt = time.Now()
	if r.again {
		wait = minSyncInterval
	}
	if r.timer != nil {
		r.timer.Reset(wait)
	}
}

// soon brings the next call forward to minSyncInterval after the last one. It does not block.
func (r *repeater) soon() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer != nil && r.timer.Stop() {
		r.timer.Reset(clock.TimerDelay(time.Until(r.endedAt.Add(minSyncInterval))))
	} else {
		r.again = true
	}
}

// stop prevents further calls. It does not wait for the call in progress.
func (r *repeater) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer != nil {
		r.timer.Stop()
		r.timer = nil
	}
}
