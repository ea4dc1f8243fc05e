package backend

import (
	"context"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/notify"
)

const (
	// minCorrection is the smallest error that the clock corrects. Smaller corrections would only
	// add jitter.
	minCorrection = 20 * time.Millisecond
	// defaultSyncInterval is the longest time between two corrections. Every claim reads the nodes'
	// clocks. Without claims or polls, the NodeClock sends a request just for the time. That request
	// also starts the quarantine of a restarted node.
	defaultSyncInterval = time.Minute
)

// A NodeClock is the clockwork.Clock that gocron follows. It shows the median time of the nodes, or
// this machine's wall clock until the first synchronization. It advances with the monotonic clock,
// so a step of the wall clock has no effect. Each correction resets all timers, and a timer that
// fires too early is reset too.
//
// The monotonic clock stops while the machine is suspended. The NodeClock detects a suspension by
// comparing with the wall clock, and then synchronizes again.
type NodeClock struct {
	clockwork.Clock // the real clock, for the methods that gocron does not use
	access          Access

	SyncInterval time.Duration // tests may change it before Run
	resync       chan struct{} // capacity 1; asks Run to synchronize now

	mu         sync.Mutex // guards the fields below
	synced     bool
	answeredAt clock.Reading // when a majority last answered a claim; zero: never
	offset     time.Duration // this clock minus the monotonic clock, if synced
	wallOffset time.Duration // wall clock minus monotonic clock, at the last Correct
	frozenAt   time.Time     // the time shown during Freeze; otherwise zero
	reached    time.Time     // the latest time shown before a correction
	pending    map[*clockTimer]struct{}
}

// NewNodeClock returns a NodeClock that is not synchronized yet. Run keeps it synchronized.
func NewNodeClock(access Access) *NodeClock {
	return &NodeClock{Clock: clockwork.NewRealClock(), access: access,
		SyncInterval: defaultSyncInterval, resync: make(chan struct{}, 1),
		pending: make(map[*clockTimer]struct{})}
}

// Now returns the time by the nodes' clocks, without a monotonic reading.
func (c *NodeClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now()
}

// now implements Now. The caller must hold c.mu.
func (c *NodeClock) now() time.Time {
	if !c.frozenAt.IsZero() {
		return c.frozenAt
	}
	local := c.access.Clock.Now()
	if !c.synced {
		return local.Time()
	}
	if c.wallClockMoved(local) {
		notify.Wake(c.resync)
	}
	return time.Unix(0, int64(local.Mono+c.offset))
}

// wallClockMoved reports whether the wall clock has moved against the monotonic clock since the last
// Correct, perhaps because of a suspension. The caller must hold c.mu.
func (c *NodeClock) wallClockMoved(local clock.Reading) bool {
	return (local.Wall - local.Mono - c.wallOffset).Abs() > minCorrection
}

// Shift moves a synchronized clock by d without resetting its timers. Tests use it to make a
// replica late.
func (c *NodeClock) Shift(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offset += d
}

// Since implements clockwork.Clock.
func (c *NodeClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

// Until implements clockwork.Clock.
func (c *NodeClock) Until(t time.Time) time.Duration { return t.Sub(c.Now()) }

// Correct adopts the time from the nodes' latest answers if it differs by more than minCorrection.
// It then resets all timers, including those delayed by a suspended machine. Otherwise it leaves
// the timers alone, because Correct runs for every claim and there can be thousands of claims and
// timers.
func (c *NodeClock) Correct() {
	offset, known := c.access.Nodes.Offset()
	local := c.access.Clock.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !known {
		return
	}
	c.wallOffset = local.Wall - local.Mono
	newOffset := c.wallOffset + offset
	if c.synced && (newOffset-c.offset).Abs() <= minCorrection {
		return
	}
	if shown := time.Unix(0, int64(local.Mono+c.offset)); c.synced && shown.After(c.reached) {
		c.reached = shown
	}
	c.offset = newOffset
	c.synced = true
	c.resetTimers()
}

// SetBackFrom returns the latest time from which the clock was corrected, or zero. If that is in
// the future, the nodes' clocks were set back, and gocron waits for the ticks after that time.
func (c *NodeClock) SetBackFrom() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reached
}

// resetTimers reschedules all pending timers. The caller must hold c.mu.
func (c *NodeClock) resetTimers() {
	now := c.now()
	for t := range c.pending {
		t.timer.Reset(clock.TimerDelay(t.at.Sub(now)))
	}
}

// Freeze stops the clock while do runs, and returns the time at which the clock was stopped.
func (c *NodeClock) Freeze(do func()) time.Time {
	c.mu.Lock()
	at := c.now()
	c.frozenAt = at
	c.mu.Unlock()
	do()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozenAt = time.Time{}
	c.resetTimers()
	return at
}

// At converts a reading of this machine's clocks to the nodes' time, using the current offset.
func (c *NodeClock) At(r clock.Reading) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.synced {
		return r.Time()
	}
	return time.Unix(0, int64(r.Mono+c.offset))
}

// Synced reports whether the clock has adopted the nodes' time at least once.
func (c *NodeClock) Synced() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.synced
}

// ClaimAnswered corrects the clock after a majority of the nodes has answered a claim. Run then
// skips its next synchronization.
func (c *NodeClock) ClaimAnswered() {
	c.Correct()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answeredAt = c.access.Clock.Now()
}

// recentlyAnswered reports whether a majority answered a claim within the last SyncInterval, plus
// 10%. The margin is for jobs that tick once a minute, as often as Run checks: their claim can
// arrive just after the check.
func (c *NodeClock) recentlyAnswered() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.answeredAt.IsZero() &&
		c.access.Clock.Now().Since(c.answeredAt) <= c.SyncInterval+c.SyncInterval/10
}

// canUsePolls reports whether the times in the replies to health checks and polls of the control
// records are enough for a correction. In-memory nodes get too few of those.
func (c *NodeClock) canUsePolls() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.access.Nodes.HasConnections() && c.synced && !c.wallClockMoved(c.access.Clock.Now())
}

// Sync asks the nodes for their time and corrects the clock. It returns the errors of the nodes
// that failed, and blocks for at most NodeTimeout.
func (c *NodeClock) Sync(ctx context.Context) (failed []member.NodeErr) {
	for i, r := range c.access.Nodes.Survey(ctx) {
		if r.Err != nil {
			failed = append(failed, member.NodeErr{Node: i, Err: r.Err})
		}
	}
	c.Correct()
	return failed
}

// Run keeps the clock synchronized until ctx ends.
func (c *NodeClock) Run(ctx context.Context) {
	for {
		select {
		case <-time.After(c.SyncInterval):
			if c.recentlyAnswered() {
				continue
			}
			if c.canUsePolls() {
				c.Correct()
				continue
			}
		case <-c.resync:
		case <-ctx.Done():
			return
		}
		c.Sync(ctx)
	}
}

// AfterFunc calls f in its own goroutine when this clock has advanced by d.
func (c *NodeClock) AfterFunc(d time.Duration, f func()) clockwork.Timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &clockTimer{clock: c, at: c.now().Add(d), f: f}
	c.pending[t] = struct{}{}
	t.timer = time.AfterFunc(clock.TimerDelay(d), t.fire)
	return t
}

// A clockTimer is a timer on a NodeClock.
type clockTimer struct {
	clock *NodeClock
	f     func()
	at    time.Time   // guarded by clock.mu
	timer *time.Timer // set by AfterFunc while it holds clock.mu
}

// fire calls f at most once, and never before t.at.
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

// Stop implements clockwork.Timer.
func (t *clockTimer) Stop() bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	_, ok := t.clock.pending[t]
	delete(t.clock.pending, t)
	t.timer.Stop()
	return ok
}

// Reset implements clockwork.Timer.
func (t *clockTimer) Reset(d time.Duration) bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	_, ok := t.clock.pending[t]
	t.at = t.clock.now().Add(d)
	t.clock.pending[t] = struct{}{}
	t.timer.Reset(clock.TimerDelay(d))
	return ok
}

// Chan implements clockwork.Timer. A timer that calls a function has no channel.
func (t *clockTimer) Chan() <-chan time.Time { return nil }
