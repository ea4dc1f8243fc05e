package redlock

import "time"

// WaitQueues returns the number of names that have waiting calls.
func (c *Client) WaitQueues() int {
	c.queues.mu.Lock()
	defer c.queues.mu.Unlock()
	return len(c.queues.byName)
}

// HeldLocks returns the number of locks that the renewer tracks.
func (c *Client) HeldLocks() int {
	c.renewer.mu.Lock()
	defer c.renewer.mu.Unlock()
	return len(c.renewer.locks)
}

// Enqueue adds n entries to the wait queue of a name. It returns one function per entry to remove
// it.
func (c *Client) Enqueue(name string, n int) (leave []func()) {
	for range n {
		entry := c.queues.join(name, time.Now())
		leave = append(leave, func() { c.queues.leave(name, entry) })
	}
	return leave
}

// EnqueueRenewal queues a renewal, as the renewer does when one is due. The lock can end before a
// queued renewal starts.
func (l *Lock) EnqueueRenewal() { l.client.renewer.enqueue(l) }

// OnDue does what the renewer does with a lock that it has found due. The lock's validity can grow
// in between.
func (l *Lock) OnDue() { l.onDue() }

// OnClockStep reports that the machine's clocks have missed d.
func (c *Client) OnClockStep(d time.Duration) { c.onClockStep(d) }

// StopRenewals is the step of Close that collects the held locks.
func (c *Client) StopRenewals() { c.renewer.close() }
