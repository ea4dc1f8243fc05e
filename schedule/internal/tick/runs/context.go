package runs

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/redlock"
)

// newContext returns the context of a run. It ends with the lock, if any, and with r.Context.
func (r *Runner) newContext(lock *redlock.Lock) (context.Context, context.CancelCauseFunc) {
	if lock == nil {
		return context.WithCancelCause(r.Context)
	}
	lockCtx := lock.Context()
	ctx, cancel := context.WithCancelCause(lockCtx)
	stop := context.AfterFunc(r.Context, func() { cancel(context.Cause(r.Context)) })
	return CheckingLock(ctx, lockCtx), func(cause error) { stop(); cancel(cause) }
}

// CheckingLock returns ctx, which must end with lockCtx, as a runContext.
func CheckingLock(ctx, lockCtx context.Context) context.Context {
	return &runContext{Context: ctx, lockCtx: lockCtx}
}

// A runContext ends with its run lock. Err and Done first check the lock's context, which reads
// the clocks. A process that has stalled for too long therefore sees the loss on its first check.
type runContext struct {
	context.Context
	lockCtx context.Context
}

// Err implements context.Context.
func (c *runContext) Err() error {
	if err := c.lockCtx.Err(); err != nil {
		return err
	}
	return c.Context.Err()
}

// Done implements context.Context.
func (c *runContext) Done() <-chan struct{} {
	_ = c.lockCtx.Err()
	return c.Context.Done()
}

// WithCause wraps err in the cause of ctx if that cause matches kind and err does not yet. It
// returns nil for nil.
func WithCause(ctx context.Context, kind, err error) error {
	if err == nil || errors.Is(err, kind) {
		return err
	}
	if cause := context.Cause(ctx); errors.Is(cause, kind) {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return err
}
