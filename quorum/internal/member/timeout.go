package member

import "time"

// tripsPerTimeout is how many round trips fit into a timeout that follows the nodes' distance.
// go-redis connects within a request, and TCP, TLS and its own greeting take up to seven.
const tripsPerTimeout = 8

// A timedNode is a node that measures how long its server takes to answer.
type timedNode interface{ RoundTrip() time.Duration }

// Timeout returns how long a node may take to answer now. That is Settings.NodeTimeout, or up to
// Settings.MaxNodeTimeout while the answers of some node take long.
func (e *env) Timeout() time.Duration {
	timeout := e.settings.NodeTimeout
	for _, node := range e.timed {
		timeout = max(timeout, min(tripsPerTimeout*node.RoundTrip(), e.settings.MaxNodeTimeout))
	}
	return timeout
}
