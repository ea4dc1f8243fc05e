package command

import "time"

// A node keeps the fencing counter of a lock for a while after the lock was last used. Once the
// counter has expired, only the floor keeps fencing tokens from decreasing: a node without a
// counter grants no token below its own clock minus floorAge.
//
// Every token of an expired counter is below the floor. The token was ahead of its node's clock by
// at most MaxTTL plus the lag of Redis replicas, and the nodes' clocks agree within MaxTTL/2.
//
// Clients delete most counters much sooner, and raise the floor in the same step; see forget.lua.
// Expiry cannot do that. Nor can the TTL be shorter: a later lock leaves it unchanged, so that
// token would expire above the floor.

// counterLifetime returns the minimum time that a fencing counter is kept after its last use.
// largest is the largest MaxTTL of all clients.
func counterLifetime(largest time.Duration) time.Duration { return max(time.Hour, 4*largest) }

// floorAge is how far the floor is behind a node's clock. A client whose clock is further behind
// still gets its locks, but each takes an extra round, because the nodes return different tokens.
const floorAge = 30 * time.Minute

// CounterRenewalStep is added to the TTL of a fencing counter's key. To save work, a node renews
// that TTL only when the token changes in a digit before its last ten. Tokens are microseconds, so
// this happens once in 1e10 us, which is 2 h 47 min.
//
// A smaller step would let counters expire sooner. But all clients of a name must use the same
// step, or a counter could expire while a client with a larger step uses the lock.
const CounterRenewalStep = 1e10 * time.Microsecond

// queueTTL is how long a node keeps the wait queue of a lock after a client last joined it.
const queueTTL = 10 * time.Minute
