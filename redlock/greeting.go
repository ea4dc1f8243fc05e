package redlock

import "time"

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
