package redlock

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"time"
)

// How long one lock of a client blocks a call of the same client before that is logged.
const (
	nestedWaitLimit = 10 * time.Second // the call's context descends from the lock's
	selfWaitLimit   = 5 * time.Minute  // the call may well belong to another goroutine
)

// A selfWait tracks how long one holder with this client's identity has blocked a call.
type selfWait struct {
	holder        string // owner token
	since         time.Time
	noted, warned bool // logged at the level Info, Warn
}

// logSelfWait warns of a nested call that endsWithLock cannot prove, and that would otherwise hang
// silently. It warns once for each holder, and at most once a minute.
func (w *waiter) logSelfWait(ctx context.Context, last *RoundError) {
	c, s := w.client, &w.selfWait
	if !last.heldBySelf() {
		return
	}
	if s.holder != w.lastOutcome.Holder {
		*s = selfWait{holder: w.lastOutcome.Holder, since: time.Now()}
	}
	waited := time.Since(s.since)
	if s.warned || waited < nestedWaitLimit {
		return
	}
	// A call that waits for several names does not depend on this one.
	nested, _ := c.findScope(ctx, w.name)
	if !nested && (waited < selfWaitLimit || w.onBlocked != nil) {
		return
	}
	locks := c.renewer.all()
	switch i := slices.IndexFunc(locks, func(l *Lock) bool { return l.name == w.name }); {
	case i < 0: // another client has the same identity
	case locks[i].needsUnlock() || w.mayBeNested(ctx) || c.queues.hasSuspect(w.name):
		if s.warned = onceAMinute(&c.loggedDeadlockAt, c.clock.Now().Mono); s.warned {
			c.log.Warn("redlock: Lock is waiting for a lock held under this client's own identity;"+
				" if the caller holds the lock, this is a deadlock",
				"name", w.name, "holder", last.Holder)
		}
	case !s.noted:
		s.noted = true
		c.log.Info("redlock: Lock is still waiting for another goroutine of this client",
			"name", w.name, "waited", waited.Round(time.Second))
	}
}

// mayBeNested reports whether the call's context descends from the awaited lock's, or its goroutine
// is inside the function of any Do.
func (w *waiter) mayBeNested(ctx context.Context) bool {
	if found, _ := w.client.findScope(ctx, w.name); found {
		return true
	}
	var stack [64]uintptr
	depth := runtime.Callers(0, stack[:])
	for frames := runtime.CallersFrames(stack[:depth]); ; {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, "/redlock.whileHolding") {
			return true
		}
		if !more {
			return depth == len(stack) // a Do may be further up
		}
	}
}

// whileHolding calls the function of a Do. mayBeNested looks for its name on the stack.
func whileHolding(fn func() error) error { return fn() }
