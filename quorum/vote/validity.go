package vote

import "time"

// clockSlack is what the Redlock specification adds to the drift for the resolution of Redis'
// expiry, one millisecond, and for short TTLs, another one.
const clockSlack = 2 * time.Millisecond

// Drift returns how far two clocks may drift apart within ttl: ttl * factor + 2 ms, as in
// "Distributed Locks with Redis", section "The Redlock Algorithm", step 3, and its reference
// implementation.
func Drift(ttl time.Duration, factor float64) time.Duration {
	return time.Duration(float64(ttl)*factor) + clockSlack
}

// Validity returns how long a lock is still good when its majority is there: ttl - elapsed - drift.
// elapsed counts from before the first byte was sent, and so covers the age of the oldest key.
func Validity(ttl, elapsed time.Duration, factor float64) time.Duration {
	return ttl - max(elapsed, 0) - Drift(ttl, factor)
}
