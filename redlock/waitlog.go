package redlock

import (
	"errors"
	"sync/atomic"
	"time"
)

// sayWaits logs until when calls wait for nodes that do not vote yet: once, however many calls
// wait.
func (c *Client) sayWaits(name string, left time.Duration) {
	if left <= 0 {
		return
	}
	until := c.clock.Now().Time().Add(left)
	if last := c.waitsUntil.Load(); until.Sub(time.Unix(0, last)).Abs() < time.Second ||
		!c.waitsUntil.CompareAndSwap(last, until.UnixNano()) {
		return
	}
	c.log.Warn("redlock: Lock is waiting for nodes that are not voting yet; if they cannot have lost a lock that is still held, an operator can end the wait with Admit", "name", name, "until", until,
		"why", c.engine.WhyWaits(left))
}

// sayNoQuorum logs why calls wait without a quorum, for example because the name is in use for
// something else. They say nothing themselves until their contexts end. It logs once a minute, however
// many calls wait.
func (c *Client) sayNoQuorum(last *RoundError) {
	if !onceAMinute(&c.saidNoQuorum, c.clock.Now().Mono) {
		return
	}
	c.log.Warn("redlock: Lock is waiting for a quorum", "name", last.Name, "error", last)
}

// ownWait is how long a call waits for a lock of its own client before that is logged.
const ownWait = 10 * time.Second

// sayOwn logs that a call waits for a lock that is held under this client's own identity. Lock inside
// Lock, of one name, waits for ever, and without a deadline nobody would hear why. It logs once a
// minute, because other goroutines of a program may wait like this for good reasons.
func (c *Client) sayOwn(last *RoundError, called time.Time) {
	if last.Holder != c.cfg.Identity || !errors.Is(last, ErrHeld) || time.Since(called) < ownWait {
		return
	}
	if !onceAMinute(&c.saidOwn, c.clock.Now().Mono) {
		return
	}
	c.log.Warn("redlock: Lock is waiting for a lock held under this client's own identity; if the caller holds the lock, this is a deadlock", "name", last.Name, "holder", last.Holder)
}

// onceAMinute reports whether a line is due that was said last at that time, and notes that it is
// said now.
func onceAMinute(said *atomic.Int64, now time.Duration) bool {
	last := said.Load()
	return (last == 0 || int64(now)-last >= int64(time.Minute)) && said.CompareAndSwap(last, int64(now))
}
