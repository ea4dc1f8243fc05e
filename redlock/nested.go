package redlock

import (
	"context"
	"slices"
	"time"
)

var errNested = invalid("the caller holds this lock, and locks are not reentrant;" +
	" remove the inner call, or give it another name")

// A scope describes a context that ends with its parent, or with any of its locks.
type scope struct {
	own, parent context.Context
	locks       []*Lock
}

// scopeKey is the context key of the innermost scope.
type scopeKey struct{}

// findScope reports whether ctx descends from the context of a lock that this client holds on name.
// bound means that ctx is certain to end with that lock. Any context with its own Done channel may
// have been detached by context.WithoutCancel.
func (c *Client) findScope(ctx context.Context, name string) (found, bound bool) {
	matches := func(l *Lock) bool { return l.client == c && l.name == name && l.Remaining() > 0 }
	for bound = true; ; {
		s, ok := ctx.Value(scopeKey{}).(scope)
		if !ok {
			return false, false
		}
		bound = bound && s.own.Done() == ctx.Done()
		if slices.ContainsFunc(s.locks, matches) {
			return true, bound
		}
		ctx = s.parent
	}
}

// endsWithLock reports whether ctx is certain to end before this client releases the name.
func (c *Client) endsWithLock(ctx context.Context, name string) bool {
	_, bound := c.findScope(ctx, name)
	return bound
}

// How long one lock of a client blocks a call of the same client before a warning is logged.
const (
	nestedWaitLimit = 10 * time.Second // the call's context descends from the lock's
	selfWaitLimit   = 5 * time.Minute  // the call may well belong to another goroutine
)

// A selfWait tracks how long one holder with this client's identity has blocked a call.
type selfWait struct {
	holder  string // owner token
	since   time.Time
	checked bool // a limit has passed
}

// logSelfWait warns of a nested call that endsWithLock cannot prove, and that would otherwise hang
// silently. It logs once for each holder, and at most once a minute.
func (w *waiter) logSelfWait(ctx context.Context, last *RoundError) {
	c, s := w.client, &w.selfWait
	if !last.heldBySelf() {
		return
	}
	if s.holder != w.lastOutcome.Holder {
		*s = selfWait{holder: w.lastOutcome.Holder, since: time.Now()}
	}
	waited := time.Since(s.since)
	if s.checked || waited < nestedWaitLimit {
		return
	}
	// A call that waits for several names does not depend on this one.
	nested, _ := c.findScope(ctx, w.name)
	if !nested && (waited < selfWaitLimit || w.onBlocked != nil) {
		return
	}
	s.checked = true
	ours := slices.ContainsFunc(c.renewer.all(), func(l *Lock) bool { return l.name == w.name })
	if ours && onceAMinute(&c.loggedDeadlockAt, c.clock.Now().Mono) {
		c.log.Warn("redlock: Lock is waiting for a lock held under this client's own identity;"+
			" if the caller holds the lock, this is a deadlock",
			"name", w.name, "holder", last.Holder)
	}
}
