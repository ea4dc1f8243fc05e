package member

// RunHealthCheck runs one health check of a node. In-memory nodes get no periodic ones.
func (g *Group) RunHealthCheck(node int) { g.members[node].health.run() }
