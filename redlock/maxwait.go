package redlock

import (
	"context"
	"errors"
	"time"
)

// minAskTime is the time that the first request for a name may take, even past WithMaxWait.
// Otherwise a call could fail with ErrNoQuorum although the name is free: if its limit is shorter
// than a round trip, or if DoAll has used up the limit on earlier names. The time is a constant, so
// that slow nodes cannot prolong the call.
const minAskTime = 50 * time.Millisecond

// errMaxWait takes the place of the context's error if WithMaxWait has ended a call.
var errMaxWait = errors.New("WithMaxWait reached")

// A waitLimit is the time at which WithMaxWait ends a call. The zero value is no limit.
type waitLimit struct{ at time.Time }

// waitLimit returns the limit of a call that began at the given time.
func (o *lockOptions) waitLimit(began time.Time) waitLimit {
	if o.maxWait == 0 {
		return waitLimit{}
	}
	return waitLimit{began.Add(o.maxWait)}
}

// applyToName returns the contexts for a name whose wait begins now. waiting ends at the limit.
// asking is for the requests, and ends at most minAskTime later, however many names a call has.
func (l waitLimit) applyToName(ctx context.Context) (waiting, asking context.Context, stop func()) {
	waiting, stopWaiting := l.apply(ctx)
	if l.at.IsZero() || time.Until(l.at) >= minAskTime {
		return waiting, waiting, stopWaiting
	}
	left := max(time.Until(l.at), 0)
	asking, stopAsking := waitLimit{l.at.Add(minAskTime - left)}.apply(ctx)
	return waiting, asking, func() {
		stopAsking()
		stopWaiting()
	}
}

// apply returns a context that also ends at the limit.
func (l waitLimit) apply(ctx context.Context) (context.Context, context.CancelFunc) {
	if l.at.IsZero() {
		return ctx, func() {}
	}
	return context.WithDeadlineCause(ctx, l.at, errMaxWait)
}

// stopReason returns err, or errMaxWait if err is the error of a context that a waitLimit has
// ended. An error must match that of a context only if the caller's own context has ended.
func stopReason(ctx context.Context, err error) error {
	if errors.Is(err, context.DeadlineExceeded) && context.Cause(ctx) == errMaxWait {
		return errMaxWait
	}
	return err
}
