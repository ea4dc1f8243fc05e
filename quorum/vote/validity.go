package vote

import "time"

// clockSlack is the constant that the Redlock specification adds to the drift: 1 ms for the
// resolution of key expiry in Redis, and 1 ms for short TTLs.
const clockSlack = 2 * time.Millisecond

// Drift returns how far two clocks may drift apart within ttl: ttl * factor + 2 ms, as in
// "Distributed Locks with Redis", section "The Redlock Algorithm", step 3, and its reference
// implementation.
func Drift(ttl time.Duration, factor float64) time.Duration {
	return time.Duration(float64(ttl)*factor) + clockSlack
}

// Validity returns how long a lock remains valid once a majority has granted it: ttl - elapsed -
// drift. elapsed must be measured from before the first request was sent, so that it covers the age
// of the oldest key.
func Validity(ttl, elapsed time.Duration, factor float64) time.Duration {
	return ttl - max(elapsed, 0) - Drift(ttl, factor)
}
