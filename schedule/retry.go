package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
)

// The limits of WithRetry.
const (
	maxRetries = 100
	maxBackoff = time.Hour
)

// cancelWindow is how long a run in its backoff outlasts Remove. A program may call Cancel right
// after Remove, and that call should not fail with ErrNotRunning.
const cancelWindow = time.Second

// errNotRetried is added to the error of a run whose backoff was ended by Shutdown or Remove.
var errNotRetried = errors.New("not retried")

// WithTimeout limits each call of the job's function to d, which must be positive. By default there
// is no limit.
//
// After d the context of the call ends, with the cause ErrRunTimeout. If the function then returns
// an error, the run's error also matches ErrRunTimeout; nil still means that the work is done. A
// timeout is a failure: [WithRetry] retries it, and [WithAttempts] does not. A function that
// ignores its context continues and keeps its run lock.
func WithTimeout(d time.Duration) JobOption {
	return jobOption(func(o *jobOptions) {
		o.retry.timeout = d
		if d <= 0 {
			o.errs = append(o.errs, invalid("WithTimeout(%v): must be positive", d))
		}
	})
}

// WithRetry calls the job's function again after it returns an error, at most retries times. The
// first wait is backoff, and each further wait is twice as long, up to an hour. retries must be
// from 0 to 100; the default is 0. backoff must be positive and at most an hour.
//
// There is no retry after a panic, a [Permanent] error, [Cancel], or the loss of the run lock.
//
// All calls belong to one run on one replica, and differ only in Tick.Retry. They share the fencing
// token, the run lock, the entry in the history, and the calls of Observer.Started and Ended. So
// under OverlapSkip, ticks that are due during a backoff are skipped. [Pause] does not stop the
// retries. Until the run ends, the history shows its last error and the time of its next retry.
//
// Shutdown ends a backoff immediately, and Remove after a second. The run then fails with the last
// error. With [WithAttempts] it counts as interrupted instead, and the next attempt has its own
// retries.
func WithRetry(retries int, backoff time.Duration) JobOption {
	return jobOption(func(o *jobOptions) {
		o.retry.retries, o.retry.backoff = retries, backoff
		if retries < 0 || retries > maxRetries {
			o.errs = append(o.errs, invalid("WithRetry(%d, %v): must be from 0 to %d retries",
				retries, backoff, maxRetries))
		}
		if backoff <= 0 || backoff > maxBackoff {
			o.errs = append(o.errs, invalid(
				"WithRetry(%d, %v): the backoff must be positive and at most an hour", retries, backoff))
		}
	})
}

// Permanent marks err as an error that [WithRetry] does not retry, even if it is wrapped further.
// The result has the same text as err and unwraps to it. Permanent returns nil for nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{safeRunError(err)}
}

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// A retryPolicy holds the values of WithTimeout and WithRetry.
type retryPolicy struct {
	timeout time.Duration // 0 means no limit
	retries int
	backoff time.Duration
}

// maxRunTime returns how long all calls and backoffs of a run take at most, or 0 for no limit.
func (p retryPolicy) maxRunTime() time.Duration {
	const year = 365 * 24 * time.Hour // beyond it, the sum could overflow
	if p.timeout == 0 || p.timeout > year {
		return 0
	}
	total, backoff := p.timeout, p.backoff
	for range p.retries {
		total, backoff = total+backoff+p.timeout, min(2*backoff, maxBackoff)
	}
	return total
}

// callWithRetries calls the job's function until it succeeds or may not be retried, and returns the
// last error. It counts in *retries, so that the count survives a panic.
func (j *job) callWithRetries(ctx context.Context, g *claim.Grant, tick Tick, retries *int) error {
	s := j.scheduler
	for backoff := j.retry.backoff; ; backoff = min(2*backoff, maxBackoff) {
		err := j.call(ctx, tick)
		if err == nil || tick.Retry == j.retry.retries || ctx.Err() != nil ||
			errors.As(err, new(permanentError)) {
			return err
		}
		if s.claimCtx.Err() == nil && !j.isDeleted() {
			s.log.Warn("schedule: run failed; retrying", "job", safetext.Text(j.name), "at", tick.At,
				"retry", tick.Retry+1, "backoff", backoff, "error", safetext.ShortError(err))
			g.RecordRetry(tick.Retry+1, s.clock.Now().Add(backoff), err)
		}
		select {
		case <-time.After(backoff):
			if j.row != nil {
				j.rereadForRetry(ctx)
			}
		case <-ctx.Done():
		case <-s.claimCtx.Done():
		case <-j.deleted:
			claim.Sleep(ctx, cancelWindow)
		}
		switch {
		case ctx.Err() != nil:
			return err
		case s.claimCtx.Err() != nil:
			return fmt.Errorf("%w (%w because of Shutdown)", err, errNotRetried)
		case j.isDeleted():
			return fmt.Errorf("%w (%w because the job was removed)", err, errNotRetried)
		}
		tick.Retry++
		*retries = tick.Retry
	}
}

// call calls the job's function once, within its timeout.
func (j *job) call(ctx context.Context, tick Tick) error {
	if j.retry.timeout == 0 {
		return safeRunError(j.run(ctx, tick))
	}
	limited, cancel := context.WithTimeoutCause(ctx, j.retry.timeout, ErrRunTimeout)
	defer cancel()
	err := safeRunError(j.run(&callContext{Context: limited, run: ctx}, tick))
	return withCause(limited, ErrRunTimeout, err)
}

// withCause wraps err in the cause of ctx if that cause matches kind and err does not yet. It
// returns nil for nil.
func withCause(ctx context.Context, kind, err error) error {
	if err == nil || errors.Is(err, kind) {
		return err
	}
	if cause := context.Cause(ctx); errors.Is(cause, kind) {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return err
}

// A callContext adds a timeout to the context of a run. Err and Done first check the run's context,
// so that a stalled process still sees the loss of its run lock at once; see runContext.
type callContext struct {
	context.Context
	run context.Context
}

// Err implements context.Context.
func (c *callContext) Err() error {
	if c.run.Err() != nil {
		<-c.Context.Done() // another goroutine may still be passing the cancellation on
	}
	return c.Context.Err()
}

// Done implements context.Context.
func (c *callContext) Done() <-chan struct{} {
	_ = c.run.Err()
	return c.Context.Done()
}
