package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// validity is the part of a lock that the checker needs.
type validity interface{ Remaining() time.Duration }

// A hold is a lock from the call that won it until it is released or found to be lost.
type hold struct {
	name  string
	token uint64
	lock  validity
	won   time.Time // no earlier than the start of its validity
	seen  time.Time // no later than the last time it was found valid
}

// counts holds a checker's totals.
type counts struct {
	won, lost, lostBeforeUse, noQuorum, doubleHolds, badTokens int
}

func (c *counts) add(o counts) {
	c.won += o.won
	c.lost += o.lost
	c.lostBeforeUse += o.lostBeforeUse
	c.noQuorum += o.noQuorum
	c.doubleHolds += o.doubleHolds
	c.badTokens += o.badTokens
}

// A checker records who holds each name, and when. A lock's validity has no gaps, so a lock that is
// found valid has been valid since it was won. If two such periods of one name overlap, the name
// had two holders. The recorded periods err on the short side, so that every reported violation is
// real.
type checker struct {
	mu         sync.Mutex // guards what follows
	counts     counts
	live       map[string][]*hold
	ended      map[string]*hold  // the ended hold that was valid most recently
	tokens     map[string]uint64 // the largest
	violations []string          // descriptions of the first violations
}

func newChecker() *checker {
	return &checker{live: map[string][]*hold{}, ended: map[string]*hold{},
		tokens: map[string]uint64{}}
}

// enter records that a lock was just won.
func (ck *checker) enter(name string, token uint64, lock validity) *hold {
	now := time.Now()
	ck.mu.Lock()
	defer ck.mu.Unlock()
	h := &hold{name: name, token: token, lock: lock, won: now, seen: now}
	if lock.Remaining() <= 0 {
		// The lock was lost before its holder could use it, because a goroutine can run that late
		// on a busy machine. Other clients may have held the name since, with larger tokens.
		ck.counts.lostBeforeUse++
		return h
	}
	ck.counts.won++
	if last := ck.ended[name]; last != nil && last.seen.After(h.won) {
		ck.addDoubleHold(last, h)
	}
	for _, other := range ck.live[name] {
		// In this order, so that h's validity spans the check of other.
		if other.valid() && h.valid() {
			ck.addDoubleHold(other, h)
		}
	}
	if largest := ck.tokens[name]; token <= largest {
		ck.counts.badTokens++
		ck.addViolation("%s: token %d after %d", name, token, largest)
	}
	ck.tokens[name] = max(ck.tokens[name], token)
	ck.live[name] = append(ck.live[name], h)
	return h
}

// valid reports whether the lock is valid, and records the time from before the check.
func (h *hold) valid() bool {
	now := time.Now()
	if h.lock.Remaining() <= 0 {
		return false
	}
	h.seen = now
	return true
}

// stillValid reports whether the lock is still valid.
func (ck *checker) stillValid(h *hold) bool {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	return h.valid()
}

// leave records the end of a hold, before its lock is released.
func (ck *checker) leave(h *hold, lost bool) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	if lost {
		ck.counts.lost++
	}
	ck.live[h.name] = slices.DeleteFunc(ck.live[h.name], func(o *hold) bool { return o == h })
	if last := ck.ended[h.name]; last == nil || h.seen.After(last.seen) {
		ck.ended[h.name] = h
	}
}

func (ck *checker) addDoubleHold(a, b *hold) {
	ck.counts.doubleHolds++
	ck.addViolation("%s: token %d was won while token %d was still valid", b.name, b.token, a.token)
}

// addViolation records the description of a violation. The first ten are enough.
func (ck *checker) addViolation(format string, args ...any) {
	if len(ck.violations) < 10 {
		ck.violations = append(ck.violations, fmt.Sprintf(format, args...))
	}
}

func (ck *checker) noQuorum() {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	ck.counts.noQuorum++
}

func (ck *checker) sum() counts {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	return ck.counts
}

// violated reports whether a violation was found.
func (ck *checker) violated() bool {
	c := ck.sum()
	return c.doubleHolds+c.badTokens > 0
}

// awaitHolder waits until all names are held or, after a second, until at least one is. It stops
// waiting after three seconds, because on a busy machine no client may get a lock with so short a
// TTL. It returns false if ctx ends first.
func (ck *checker) awaitHolder(ctx context.Context, names int) bool {
	for began := time.Now(); ctx.Err() == nil; pause(ctx, time.Millisecond) {
		held, waited := ck.held(), time.Since(began)
		if held == names || held > 0 && waited > time.Second || waited > 3*time.Second {
			return true
		}
	}
	return false
}

// held returns how many names have a holder.
func (ck *checker) held() (n int) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	for _, holds := range ck.live {
		if slices.ContainsFunc(holds, (*hold).valid) {
			n++
		}
	}
	return n
}
