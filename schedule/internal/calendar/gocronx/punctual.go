package gocronx

import (
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
)

// Punctual returns a clock that shows the same time, but whose timers do not fire early if that time
// is set back or runs slow. A locker cannot wait instead: to it, an early call looks like one that
// was queued for too long.
func Punctual(c clockwork.Clock) clockwork.Clock {
	if _, fake := c.(*clockwork.FakeClock); fake {
		return c
	}
	return punctualClock{c}
}

type punctualClock struct{ clockwork.Clock }

// AfterFunc implements clockwork.Clock. gocron stops such timers, but never resets them.
func (c punctualClock) AfterFunc(d time.Duration, f func()) clockwork.Timer {
	t, at := new(punctualTimer), c.Now().Round(0).Add(d)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Timer = c.Clock.AfterFunc(d, func() {
		left := at.Sub(c.Now())
		if left < time.Millisecond {
			f()
			return
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if !t.stopped {
			t.Reset(left)
		}
	})
	return t
}

type punctualTimer struct {
	mu sync.Mutex // guards the fields below
	clockwork.Timer
	stopped bool
}

// Stop implements clockwork.Timer.
func (t *punctualTimer) Stop() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	return t.Timer.Stop()
}
