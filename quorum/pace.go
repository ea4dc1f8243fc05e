package quorum

import "time"

// paceWindow is how long the shortest round trip is remembered: in this window and the next.
const paceWindow = 5 * time.Second

// A pace is how far away a node is, as its sender has learned.
type pace struct {
	least, before time.Duration // the least round trip of this window and of the one before
	windowed      time.Duration // how much of the window has passed, in round trips
	mean          time.Duration // moving average
}

// note takes in one round trip.
func (p *pace) note(trip time.Duration) {
	trip = max(trip, time.Microsecond)
	if p.least == 0 || trip < p.least {
		p.least = trip
	}
	if p.windowed += trip; p.windowed > paceWindow {
		p.before, p.least, p.windowed = p.least, trip, 0
	}
	if p.mean == 0 {
		p.mean = trip
	}
	p.mean += (trip - p.mean) / 8
}

// isNearer reports whether the node is so much nearer than the other one that callers should wait for it
// instead. The usual round trips depend on how much there is to do, the shortest do so less.
func (p *pace) isNearer(other *pace) bool {
	return p.mean > 0 && (other.distance() > 2*p.distance() || other.mean > 4*p.mean)
}

// batches is how many batches may be under way at once. For a near node it is one, because a second
// would only make the batches smaller. For each millisecond of distance it is one more, so that
// requests need not wait for the round trip of others. Measured: one is best on loopback, sixteen
// at 20 ms.
func (p *pace) batches() int {
	return int(min(1+p.distance()/time.Millisecond, maxBatches))
}

// spacing is how long after each other batches leave. Without it they all leave within a
// millisecond, almost empty, and the next requests wait until the first is back; callers that get
// their answers together also ask again together. Measured in turn with and without it, 512 callers
// at 20 ms need a twentieth less time for a lock and its unlock, and a tenth less in the beginning.
func (p *pace) spacing() time.Duration {
	return p.distance() / maxBatches
}

// distance is the shortest recent round trip.
func (p *pace) distance() time.Duration {
	if p.before > 0 {
		return min(p.least, p.before)
	}
	return p.least
}

// patience is how long the sender waits for a batch before it lets another one leave beside it.
func (p *pace) patience(timeout time.Duration) time.Duration {
	return min(max(4*p.mean, 2*time.Millisecond), max(timeout/4, time.Millisecond))
}
