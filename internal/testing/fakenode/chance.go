package fakenode

import (
	"math/rand/v2"
	"sync"
	"time"
)

// The functions below are arguments for the methods of Faults. Several Faults may share one.

// Always loses every message.
func Always() bool { return true }

// Next loses the next n messages.
func Next(n int) func() bool {
	var mu sync.Mutex
	return func() bool {
		mu.Lock()
		defer mu.Unlock()
		n--
		return n >= 0
	}
}

// Chance loses each message with probability p.
func Chance(seed uint64, p float64) func() bool {
	r := newLockedRand(seed)
	return func() bool { return r.float() < p }
}

// Fixed delays each message by d.
func Fixed(r time.Duration) func() time.Duration {
	return func() time.Duration { return r }
}

// Jitter delays each message by a random time between low and high.
func Jitter(seed uint64, low, high time.Duration) func() time.Duration {
	r := newLockedRand(seed)
	return func() time.Duration { return low + time.Duration(r.float()*float64(high-low)) }
}

// Repeats executes a message a second time with probability p, after a random delay between low and
// high.
func Repeats(seed uint64, p float64, low, high time.Duration) func() (time.Duration, bool) {
	r := newLockedRand(seed)
	return func() (time.Duration, bool) {
		after := low + time.Duration(r.float()*float64(high-low))
		return after, r.float() < p
	}
}

// A lockedRand is a source of random numbers that is safe for concurrent use.
type lockedRand struct {
	mu     sync.Mutex
	source *rand.Rand
}

func newLockedRand(seed uint64) *lockedRand {
	return &lockedRand{source: rand.New(rand.NewPCG(seed, 0x9e3779b97f4a7c15))}
}

// float returns a random number in [0, 1).
func (r *lockedRand) float() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.source.Float64()
}
