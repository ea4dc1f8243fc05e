package member

import "time"

// tripsPerTimeout is how many round trips must fit into the short timeout. go-redis connects within
// a request, and TCP, TLS and its own greeting take up to seven.
const tripsPerTimeout = 8

// Timeout returns how long a node may take to answer now. That is Settings.NodeTimeout, or
// Settings.MaxNodeTimeout while some node is too distant or too busy for that.
func (e *env) Timeout() time.Duration {
	timeout := e.settings.NodeTimeout
	for _, node := range e.timed {
		if tripsPerTimeout*node.RoundTrip() > timeout {
			return max(timeout, e.settings.MaxNodeTimeout)
		}
	}
	return timeout
}
