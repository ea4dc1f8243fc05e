package gocronx

import (
	"context"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

const (
	// leastCorrection: a clock that is off by less is left alone, so that it does not jitter.
	leastCorrection = 20 * time.Millisecond
	// correctEvery is how often the nodes are asked for their time at least. Every claim does so;
	// if there was none for that long, they are asked only for the time. That is also how the wait
	// of a node with a new memory begins.
	correctEvery = time.Minute
)

// A Clock is the clock that gocron follows: the nodes' clocks, at the median, or this machine's
// wall clock until they are known. It runs on the monotonic clock, so a jump of the wall clock
// changes nothing. Its timers follow it: all are set again when it is corrected, and one that would
// fire too early is set again, too.
//
// The monotonic clock stands still while the machine is suspended. That shows in the wall clock,
// and then the nodes are asked.
type Clock struct {
	clockwork.Clock // real; for what gocron does not use
	access          bridge.Access

	SyncInterval time.Duration // correctEvery
	doubt        chan struct{} // capacity 1: the nodes should be asked

	mu      sync.Mutex // guards below
	known   bool
	heard   clock.Reading // when a majority of the nodes last answered a claim; zero: never
	ahead   time.Duration // this clock minus our monotonic clock; if known
	own     time.Duration // our wall clock minus our monotonic clock, when that was set
	stands  time.Time     // what it shows while it stands still; zero: it runs
	pending map[*clockTimer]struct{}
}

func NewClock(access bridge.Access) *Clock {
	return &Clock{Clock: clockwork.NewRealClock(), access: access,
		SyncInterval: correctEvery, doubt: make(chan struct{}, 1), pending: make(map[*clockTimer]struct{})}
}

// Now is the time by the nodes' clocks, without a monotonic reading.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now()
}

// now is Now. Called with c.mu held.
func (c *Clock) now() time.Time {
	if !c.stands.IsZero() {
		return c.stands
	}
	own := c.access.Clock.Now()
	if !c.known {
		return own.Time()
	}
	if off := own.Wall - own.Mono - c.own; off.Abs() > leastCorrection {
		select {
		case c.doubt <- struct{}{}:
		default:
		}
	}
	return time.Unix(0, int64(own.Mono+c.ahead))
}

// Shift moves a synchronized clock by d without resetting its timers. Tests use it to make a
// replica late.
func (c *Clock) Shift(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead += d
}

// Since is for clockwork.Clock.
func (c *Clock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

// Until is for clockwork.Clock.
func (c *Clock) Until(t time.Time) time.Duration { return t.Sub(c.Now()) }

// Correct takes over what the nodes' answers say of the time, if it differs by enough to matter,
// and then sets all timers again: also those that stood still with a suspended machine. Otherwise
// it leaves them alone: it is called for each claim, and there may be thousands of each.
func (c *Clock) Correct() {
	offset, known := c.access.Engine.Offset()
	own := c.access.Clock.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !known {
		return
	}
	c.own = own.Wall - own.Mono
	ahead := c.own + offset
	if c.known && (ahead-c.ahead).Abs() <= leastCorrection {
		return
	}
	c.ahead, c.known = ahead, true
	c.setTimers()
}

// setTimers sets all timers again. Called with c.mu held.
func (c *Clock) setTimers() {
	now := c.now()
	for t := range c.pending {
		t.timer.Reset(clock.Ahead(t.at.Sub(now)))
	}
}

// Freeze makes the clock stand while do runs, and returns where it stood.
func (c *Clock) Freeze(do func()) time.Time {
	c.mu.Lock()
	at := c.now()
	c.stands = at
	c.mu.Unlock()
	do()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stands = time.Time{}
	c.setTimers()
	return at
}

// At returns what the clock showed at a reading, by what is known now.
func (c *Clock) At(r clock.Reading) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.known {
		return r.Time()
	}
	return time.Unix(0, int64(r.Mono+c.ahead))
}

func (c *Clock) Synced() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known
}

// ClaimAnswered corrects the clock after a claim that a majority of the nodes has answered. So they need
// not be asked again soon for their time.
func (c *Clock) ClaimAnswered() {
	c.Correct()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heard = c.access.Clock.Now()
}

// wasHeard reports whether the nodes have answered a claim not long ago. That is a little longer
// than c.every, because ticks may come once a minute, just as the checks here do, and then the
// claim can come shortly after the check.
func (c *Clock) wasHeard() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.heard.IsZero() && c.access.Clock.Now().Since(c.heard) <= c.SyncInterval+c.SyncInterval/10
}

// Sync asks the nodes for their time and corrects the clock. It returns why nodes did not tell it. It
// blocks for NodeTimeout at the most.
func (c *Clock) Sync(ctx context.Context) (silent []quorum.NodeErr) {
	for i, r := range c.access.Engine.Survey(ctx) {
		if r.Err != nil {
			silent = append(silent, quorum.NodeErr{Node: i, Err: r.Err})
		}
	}
	c.Correct()
	return silent
}

// Run corrects the clock until ctx ends.
func (c *Clock) Run(ctx context.Context) {
	for {
		timer := time.NewTimer(c.SyncInterval)
		select {
		case <-timer.C:
			if c.wasHeard() {
				continue
			}
		case <-c.doubt:
			timer.Stop()
		case <-ctx.Done():
			timer.Stop()
			return
		}
		c.Sync(ctx)
	}
}

// AfterFunc calls f in a goroutine of its own when this clock shows d more than now.
func (c *Clock) AfterFunc(d time.Duration, f func()) clockwork.Timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &clockTimer{clock: c, at: c.now().Add(d), f: f}
	c.pending[t] = struct{}{}
	t.timer = time.AfterFunc(clock.Ahead(d), t.fire)
	return t
}

// A clockTimer is a timer on a tickClock.
type clockTimer struct {
	clock *Clock
	f     func()
	at    time.Time   // guarded by clock.mu, as is its being in clock.pending
	timer *time.Timer // set before clock.mu is first given up
}

// fire calls f, once, and not before its time.
func (t *clockTimer) fire() {
	c := t.clock
	c.mu.Lock()
	if _, ok := c.pending[t]; !ok {
		c.mu.Unlock()
		return
	}
	if left := t.at.Sub(c.now()); left > 0 {
		t.timer.Reset(left)
		c.mu.Unlock()
		return
	}
	delete(c.pending, t)
	c.mu.Unlock()
	t.f()
}

// Stop is for clockwork.Timer.
func (t *clockTimer) Stop() bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	_, ok := t.clock.pending[t]
	delete(t.clock.pending, t)
	t.timer.Stop()
	return ok
}

// Reset is for clockwork.Timer.
func (t *clockTimer) Reset(d time.Duration) bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	_, ok := t.clock.pending[t]
	t.at = t.clock.now().Add(d)
	t.clock.pending[t] = struct{}{}
	t.timer.Reset(clock.Ahead(d))
	return ok
}

// Chan is for clockwork.Timer: a timer that calls a function has none.
func (t *clockTimer) Chan() <-chan time.Time { return nil }
