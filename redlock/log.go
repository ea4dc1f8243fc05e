package redlock

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// nodeMet tells of the first contact with a node, so that whoever starts a service sees where it is
// connected, and why there are no locks yet if the node is new. Later it tells of each restart.
func (c *Client) nodeMet(node int, left time.Duration, first bool) {
	name := c.engine.NodeName(node)
	if left == 0 {
		c.log.Info("redlock: connected to a node", "node", name)
		return
	}
	tell, text := c.log.Info, "redlock: node is new or restarted; not voting until its quarantine ends"
	if !first {
		c.saidForgot.Or(1 << node)
		tell, text = c.log.Warn, "redlock: node restarted or lost its data; not voting until its quarantine ends"
	}
	tell(text, "node", name, "then", c.clock.Now().Time().Add(left).Format(time.TimeOnly),
		"why", c.engine.WhyWaits(left))
}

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

// nodeChanged reports a node that began to fail, or answers again.
func (c *Client) nodeChanged(node int, err error) {
	name := c.engine.NodeName(node)
	if err != nil {
		err = explain(err)
		c.saidForgot.And(^(1 << node))
		c.log.Warn("redlock: node is failing", "node", name, "error", err)
	} else if c.saidForgot.Load()&(1<<node) == 0 { // else it was said that it is back
		c.log.Info("redlock: node recovered", "node", name)
	}
	c.cfg.Observer.node(NodeChange{Node: name, Err: err})
}

// nodeWarning reports what an operator should know of a node, once.
func (c *Client) nodeWarning(node int, text string) {
	c.log.Warn("redlock: node "+safetext.Text(text), "node", c.engine.NodeName(node))
}
