package redlock

// Lines returns for how many names calls are waiting.
func (c *Client) Lines() int {
	c.lines.mu.Lock()
	defer c.lines.mu.Unlock()
	return len(c.lines.byName)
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
		place := c.lines.join(name)
		leave = append(leave, func() { c.lines.leave(name, place) })
	}
	return leave
}
