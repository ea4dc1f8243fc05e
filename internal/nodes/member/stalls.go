package member

import (
	"sync/atomic"
	"time"
)

const (
	// maxTimerDelay is how late a timer may fire in a process that has not stalled.
	maxTimerDelay = 100 * time.Millisecond
	// minFreeze separates a freeze from the stalls under a CPU limit. It is twice the longest
	// period over which Linux enforces such a limit.
	minFreeze = 2 * time.Second
)

// stalls decides which stalls of this process excuse the silence of a node.
//
// A freeze always does. Shorter stalls do for one timeout, counted from the first since the node's
// last answer. A process under a CPU limit stalls all the time, but also runs often enough to read
// a reply. If each of its stalls counted, it would never notice a silent node.
type stalls struct {
	excusedUntil time.Time // zero if there was no stall since the last answer
}

// excuse notes a timer that is late by the given time, and reports whether that excuses the node.
func (s *stalls) excuse(now time.Time, late, timeout time.Duration) bool {
	if late <= maxTimerDelay {
		return false
	}
	if late >= minFreeze || s.excusedUntil.IsZero() {
		s.excusedUntil = now.Add(max(timeout, minFreeze))
	}
	return now.Before(s.excusedUntil)
}

// reset notes that the node has answered.
func (s *stalls) reset() { s.excusedUntil = time.Time{} }

// watchForStall sets a timer, and returns a function that stops it and reports how late it was.
// Call that once. A late return of a call does not show a stall, because an application's client
// may ignore deadlines.
func watchForStall(d time.Duration) (lateness func() time.Duration) {
	var firedAt atomic.Pointer[time.Time]
	due := time.Now().Add(d)
	timer := time.AfterFunc(d, func() { firedAt.Store(new(time.Now())) })
	return func() time.Duration {
		timer.Stop()
		if at := firedAt.Load(); at != nil {
			return at.Sub(due)
		}
		return time.Since(due)
	}
}
