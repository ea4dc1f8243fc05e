package fakenode

import "time"

// A wallClock is the wall clock of a node's machine. It follows the clock of the test, which is
// virtual in a synctest bubble, but can be wrong, too fast or too slow.
type wallClock struct {
	offset time.Duration
	rate   float64   // seconds gained per second
	from   time.Time // since when it has this rate, by the test's clock
}

// now returns the time without a monotonic reading, because a node knows only wall time.
func (c *wallClock) now() time.Time {
	system := time.Now()
	gained := time.Duration(float64(system.Sub(c.from)) * c.rate)
	return system.Add(c.offset + gained).Round(0)
}

// setRate changes the rate. What the clock has gained by now stays.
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

// StepClock sets the node's clock forward by d, or back. Keys expire by this clock.
func (n *Node) StepClock(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clock.offset += d
}

// Drift makes the node's clock gain so many seconds per second from now on: 0.01 is 1 % too fast,
// a negative rate too slow, 0 right again.
func (n *Node) Drift(rate float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clock.setRate(rate)
}
