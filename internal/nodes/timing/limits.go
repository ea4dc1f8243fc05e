package timing

import "time"

const (
	// DefaultMinorityWait is the MinorityWait of several nodes, unless the TTL is short.
	DefaultMinorityWait = 250 * time.Millisecond

	// maxDefaultRequestTimeout limits the default RequestTimeout under a long TTL. A call would
	// otherwise wait for minutes on a connection that a gateway has dropped.
	maxDefaultRequestTimeout = 5 * time.Second

	// FirstProbeDelay is the time from a node's failure to the first probe. It is short, because
	// often only one connection has died. Later delays double up to redisnode.ProbeInterval.
	FirstProbeDelay = 10 * time.Millisecond

	// ProbeWait is how long a trailing contender waits for the first probe to close a breaker.
	ProbeWait = 2 * FirstProbeDelay

	// FirstResendDelay and MaxResendDelay bound the doubling delay after which the leading contender
	// of a split vote asks again.
	FirstResendDelay, MaxResendDelay = time.Millisecond, 8 * time.Millisecond
)

// Limits are the two durations from which a client derives its waits.
type Limits struct {
	// RequestTimeout is how long one node may take to answer.
	RequestTimeout time.Duration
	// MinorityWait is how long the other nodes may take if a majority has answered quickly. It is
	// at most RequestTimeout.
	MinorityWait time.Duration
}

// Fixed returns limits under which a minority gets as long as any node.
func Fixed(timeout time.Duration) Limits {
	return Limits{RequestTimeout: timeout, MinorityWait: timeout}
}

// NewLimits returns the limits for the NodeTimeout and TTL of a redlock.Config. A nodeTimeout of 0
// selects the defaults.
func NewLimits(nodeTimeout, ttl time.Duration, nodes int) Limits {
	if nodeTimeout != 0 { // the user has said how long any node is worth waiting for
		return Fixed(nodeTimeout)
	}
	request := min(maxDefaultRequestTimeout, ttl/4)
	if nodes <= 1 { // there is no minority
		return Fixed(request)
	}
	return Limits{RequestTimeout: request, MinorityWait: min(DefaultMinorityWait, request)}
}

// ForRequest returns the time limit of a request that sets or extends a lock with this TTL. The
// wait counts against the lock's validity, so it gets at most a quarter of the TTL.
func (l Limits) ForRequest(ttl time.Duration) time.Duration {
	return min(l.RequestTimeout, max(ttl/4, time.Millisecond))
}

// ForTry returns the time limit of one try for a lock with this TTL. It has room for a second
// request after the first has timed out.
func (l Limits) ForTry(ttl time.Duration) time.Duration {
	return 2 * min(l.RequestTimeout, ttl/4)
}

// ForUnlock returns the time limit of Unlock. Its release is sent only after the earlier requests
// for the same key, so the limit has room for two requests.
func (l Limits) ForUnlock() time.Duration { return 2 * l.RequestTimeout }

// ForQueue returns how much of its try TryLock may spend waiting for the client's concurrency
// limit. With more than half, an overloaded client would run only tries that are about to time out.
func (l Limits) ForQueue(ttl time.Duration) time.Duration { return l.ForTry(ttl) / 2 }

// FailedAtOnce reports whether a bid has failed too quickly to have waited for a timeout. It
// has then met breakers that were already open.
func (l Limits) FailedAtOnce(ttl, took time.Duration) bool { return took <= l.ForTry(ttl)/8 }

// ForMinority returns the minority wait, counted from the start of a call that a majority has
// answered after took. It grows with took, because what slows the majority may slow all nodes.
// limited is false if the requests time out first, so that the call needs no timer.
func (l Limits) ForMinority(took time.Duration) (wait time.Duration, limited bool) {
	wait = max(l.MinorityWait, 2*took)
	return wait, wait < l.RequestTimeout
}

// ForSplit returns how long the leading contender of a split vote keeps asking beside a failed
// node, counted from the majority's answer. The other contenders need their own minority wait
// before they yield.
func (l Limits) ForSplit(took time.Duration) time.Duration {
	wait, _ := l.ForMinority(took)
	return 2 * wait
}

// ForBlocker returns how long another client's keys must keep the votes split, while nodes are
// joining, until that client counts as the holder. A mere contender wins or yields in a few rounds.
func (l Limits) ForBlocker(ttl, round time.Duration) time.Duration {
	return max(4*round, min(l.MinorityWait, ttl/4)/4)
}

// A Split describes a bid that has ended with split votes.
type Split struct {
	Bid        int           // its number in the try, from 1
	Took       time.Duration // from its start to its end
	Waited     time.Duration // the part of Took after a majority had answered
	NodeFailed bool          // at least one node did not vote
	Recheck    time.Duration // the rest of ForBlocker, or 0
	Waiter     bool          // the call is Lock, which waits for its turn
}

// RetryPause returns the pause before the next bid of a try that has the given time left. ok is
// false if that time is too short for another bid.
//
// The leading contender needs a few rounds to collect the votes that the others gave back, and an
// earlier retry would take those votes again. With a pause of one round, 20 contenders needed 28 ms
// at p99 to find a winner, and one loser in six got no answer. With a pause of four rounds they
// needed 11 ms, and every loser got an answer.
func (l Limits) RetryPause(s Split, left time.Duration) (pause time.Duration, ok bool) {
	round := max(2*time.Millisecond, s.Took)
	if left < 2*round {
		return 0, false
	}
	pause = min(4*time.Duration(s.Bid)*round, left/3)
	switch {
	case s.NodeFailed && s.Waiter: // in four rounds of a distant node, its turn would pass
		pause = min(pause, l.MinorityWait/4)
	case s.NodeFailed: // a wait for a silent node says nothing about the leader's rounds
		pause = min(pause, max(l.MinorityWait/4, 4*(round-s.Waited)))
	}
	return max(pause, min(s.Recheck, left-2*round)), true
}
