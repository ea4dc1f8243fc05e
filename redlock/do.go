package redlock

import (
	"context"
	"errors"
)

// Do waits for the lock like Lock, calls fn while it is held, and frees it. The context that fn
// gets ends with ctx, and when the lock is lost; fn should stop then.
//
// If the lock could not be had, fn is not called and the error is that of Lock. Otherwise it is the
// error of fn. If the lock was lost before fn returned, the error also matches ErrLost; if the
// client was closed, ErrClosed. If fn panics, the lock is freed and the panic goes on.
func (c *Client) Do(
	ctx context.Context, name string, fn func(context.Context, *Lock) error, opts ...LockOption,
) error {
	return c.do(ctx, name, c.Lock, fn, opts)
}

// TryDo is Do that does not wait for a holder: it takes the lock like TryLock. If somebody else has
// it, fn is not called and the error matches ErrHeld.
func (c *Client) TryDo(
	ctx context.Context, name string, fn func(context.Context, *Lock) error, opts ...LockOption,
) error {
	return c.do(ctx, name, c.TryLock, fn, opts)
}

// do calls fn while it holds what take has taken.
func (c *Client) do(
	ctx context.Context, name string, take func(context.Context, string, ...LockOption) (*Lock, error),
	fn func(context.Context, *Lock) error, opts []LockOption,
) error {
	if fn == nil {
		return during("do", name, invalid("fn is nil"))
	}
	l, err := take(ctx, name, opts...)
	if err != nil {
		return err
	}
	defer func() {
		// An Unlock that found too few nodes goes on in the background: fn's work is done.
		if err := l.Unlock(ctx); errors.Is(err, ErrNoQuorum) {
			c.log.Warn("redlock: unlock not confirmed; retrying in the background", "name", name, "error", err)
		}
	}()
	l.mu.Lock()
	held := l.contextOver(ctx)
	l.mu.Unlock()
	err = fn(held, l)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.judge()
	if l.state == gone || l.state == closed {
		return errors.Join(err, l.overError("hold"))
	}
	return err
}
