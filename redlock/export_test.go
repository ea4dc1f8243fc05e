package redlock

// Lines returns for how many names calls are waiting.
func (c *Client) Lines() int {
	c.queues.mu.Lock()
	defer c.queues.mu.Unlock()
	return len(c.queues.byName)
}

// Kept returns how many locks the renewer has.
func (c *Client) Kept() int {
	c.renewer.mu.Lock()
	defer c.renewer.mu.Unlock()
	return len(c.renewer.locks)
}

// Stand lets n callers stand in the line of a name. What it returns lets each leave.
func (c *Client) Stand(name string, n int) (leave []func()) {
	for range n {
		place := c.queues.join(name)
		leave = append(leave, func() { c.queues.leave(name, place) })
	}
	return leave
}
