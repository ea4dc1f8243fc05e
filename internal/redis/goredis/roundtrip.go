package goredis

import (
	"sync/atomic"
	"time"
)

// roundTrips holds the durations of a node's last two answered calls.
type roundTrips struct{ last, previous atomic.Int64 }

func (r *roundTrips) add(d time.Duration) { r.previous.Store(r.last.Swap(int64(d))) }

// RoundTrip returns how long the server takes to answer, or 0 before its first answer. It is the
// shorter of the last two calls, so that one stall or one new connection does not count.
func (n *RedisNode) RoundTrip() time.Duration {
	trip := n.trips.last.Load()
	if previous := n.trips.previous.Load(); previous != 0 {
		trip = min(trip, previous)
	}
	return time.Duration(trip)
}

// RoundTrip is RedisNode.RoundTrip for the server that answered last.
func (n *ClusterNode) RoundTrip() time.Duration {
	if server := n.reached.Load(); server != nil {
		return server.RoundTrip()
	}
	return 0
}
