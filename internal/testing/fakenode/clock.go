package fakenode

import "time"

// A wallClock is the wall clock of a node's machine. It follows the test's clock, which is virtual
// in a synctest bubble, but it can have an offset and run fast or slow.
type wallClock struct {
	offset time.Duration
	rate   float64   // seconds gained per second
	from   time.Time // when the rate was set, by the test's clock
}

// now returns the time without a monotonic reading, because a node knows only wall time.
func (c *wallClock) now() time.Time {
	system := time.Now()
	gained := time.Duration(float64(system.Sub(c.from)) * c.rate)
	return system.Add(c.offset + gained).Round(0)
}

// setRate changes the rate and keeps the time that the clock has gained so far.
func (c *wallClock) setRate(rate float64) {
	system := time.Now()
	c.offset += time.Duration(float64(system.Sub(c.from)) * c.rate)
	c.rate, c.from = rate, system
}

// Now reads the node's clock.
func (n *Node) Now() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.clock.now()
}

// StepClock moves the node's clock by d, which may be negative. Keys expire by this clock.
func (n *Node) StepClock(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clock.offset += d
}

// Drift makes the node's clock gain rate seconds per second from now on. With 0.01 the clock runs 1
// % fast, with a negative rate it runs slow, and with 0 it stops drifting.
func (n *Node) Drift(rate float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clock.setRate(rate)
}
