package member

import "time"

// rttWindow is the length of a window. The shortest round trip counts in its window and the next.
const rttWindow = 5 * time.Second

// An rtt estimates the round-trip time to a node.
type rtt struct {
	min, prevMin time.Duration // the shortest round trip of this window and of the previous one
	elapsed      time.Duration // the sum of the round trips in this window
	mean         time.Duration // moving average
}

// add records one round trip.
func (r *rtt) add(trip time.Duration) {
	trip = max(trip, time.Microsecond)
	if r.min == 0 || trip < r.min {
		r.min = trip
	}
	if r.elapsed += trip; r.elapsed > rttWindow {
		r.prevMin, r.min, r.elapsed = r.min, trip, 0
	}
	if r.mean == 0 {
		r.mean = trip
	}
	r.mean += (trip - r.mean) / 8
}

// shortest returns the shortest recent round trip.
func (r *rtt) shortest() time.Duration {
	if r.prevMin > 0 {
		return min(r.min, r.prevMin)
	}
	return r.min
}

// isMuchFaster reports whether callers should wait for this node instead of the other one. The
// threshold is higher for the mean, which depends more on load than the shortest round trip does.
func (r *rtt) isMuchFaster(other *rtt) bool {
	return r.mean > 0 && (other.shortest() > 2*r.shortest() || other.mean > 4*r.mean)
}

// maxInFlight returns how many batches may be in flight at once. A near node gets one, because a
// second would only make the batches smaller. Each millisecond of round-trip time adds one, so that
// requests need not wait for the round trip of others. In measurements, one was best on loopback,
// and sixteen at 20 ms.
func (r *rtt) maxInFlight() int {
	return int(min(1+r.shortest()/time.Millisecond, maxBatches))
}

// spacing returns the interval between batches. Callers that get their answers together also send
// their next requests together. Without spacing, all batches would go out nearly empty within a
// millisecond, and later requests would wait for the first to return. With 512 callers at 20 ms,
// spacing cut the measured time of a lock and its unlock by 5 %, and by 10 % at the start.
func (r *rtt) spacing() time.Duration {
	return r.shortest() / maxBatches
}

// slowAfter returns how long the sender waits for a batch before it sends another one alongside.
func (r *rtt) slowAfter(timeout time.Duration) time.Duration {
	return min(max(4*r.mean, 2*time.Millisecond), max(timeout/4, time.Millisecond))
}
