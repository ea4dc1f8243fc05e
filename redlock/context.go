package redlock

import (
	"context"
	"fmt"
)

// A lockContext is a context that ends with its lock. Err and Done read the clocks on every call. A
// process that was paused beyond the validity therefore sees the loss even before a timer has
// fired. The deadline is the parent's: the lock adds none, because renewals extend its validity.
type lockContext struct {
	context.Context
	parent context.Context
	lock   *Lock
}

func (c *lockContext) checkExpiry() {
	c.lock.mu.Lock()
	defer c.lock.mu.Unlock()
	c.lock.checkExpiry()
}

// Err checks the lock's validity first.
func (c *lockContext) Err() error {
	c.checkExpiry()
	return c.Context.Err()
}

// Done checks the lock's validity first.
func (c *lockContext) Done() <-chan struct{} {
	c.checkExpiry()
	return c.Context.Done()
}

// Value also answers scopeKey.
func (c *lockContext) Value(key any) any {
	if key == (scopeKey{}) {
		return scope{c.Context, c.parent, []*Lock{c.lock}}
	}
	return c.Context.Value(key)
}

func (c *lockContext) String() string { return fmt.Sprintf("context of lock %q", c.lock.name) }

// Context returns a context that ends when the lock is lost or released, or when the client is
// closed; context.Cause then matches ErrLost, ErrNotHeld or ErrClosed.
//
// It carries the values of the context passed to TryLock, Lock or Resume, but does not end with
// that context. So work that obeys only the lock's context outlasts its caller's deadline, or a
// shutdown. Do and TryDo pass a context that ends with both. Without them, derive one:
//
//	work, cancel := context.WithCancel(lock.Context())
//	defer cancel()
//	stop := context.AfterFunc(ctx, cancel)
//	defer stop()
//
// Like Remaining, its Err and Done methods read the clocks on every call.
func (l *Lock) Context() context.Context {
	if l == nil || l.client == nil {
		ctx, cancel := context.WithCancelCause(context.Background())
		cancel(ErrNotHeld)
		return ctx
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.context == nil {
		l.context = l.deriveContext(context.WithoutCancel(l.base))
	}
	l.checkExpiry()
	return l.context
}

// deriveContext returns a context that ends when parent or the lock ends. Called with l.mu held.
func (l *Lock) deriveContext(parent context.Context) *lockContext {
	ctx, cancel := context.WithCancelCause(parent)
	l.cancelAtEnd(cancel)
	return &lockContext{Context: ctx, parent: parent, lock: l}
}

// cancelAtEnd calls cancel when the lock ends, or now if it has ended. Called with l.mu held.
func (l *Lock) cancelAtEnd(cancel context.CancelCauseFunc) {
	if l.state == held {
		l.contexts = append(l.contexts, cancel)
	} else {
		cancel(l.endCause())
	}
}
