package redlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/quorum"
)

// maxAttempts is how often TryLock asks, with a fresh owner token each time, when votes split.
const maxAttempts = 3

// mostTries is how many tries of a Client may be under way at once; fewer if the nodes do not keep
// up. Without a bound, 20,000 calls at once on loopback delayed each other so much that only 151
// got an answer.
const mostTries = quorum.MaxBatch

// TryLock takes the lock if nobody holds it. It does not wait for a holder. Usually it takes one
// round trip; at most it blocks for 2 x NodeTimeout (TTL/2, if the TTL is below 4 x NodeTimeout) or
// until ctx ends. When several clients try at the same moment, one of them wins. A Client that
// makes thousands of tries at once lets them take turns; those whose turn does not come in time
// fail with ErrNoQuorum.
//
// On failure nothing is held, and the error matches one of these:
//
//   - ErrHeld: another holds it. The RoundError says who, and for how long.
//   - ErrNoQuorum: too few nodes gave a vote. The RoundError says which, and why.
//   - ErrInvalid, ErrClosed, or the error of ctx.
func (c *Client) TryLock(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	o, err := c.options(opts)
	if err != nil {
		return nil, during("lock", name, err)
	}
	if err := c.begin(ctx, "lock", name); err != nil {
		return nil, err
	}
	defer c.calls.Done()
	return c.tryOnce(ctx, name, o, 0)
}

// tryOnce is TryLock without its checks. If tries have to take turns, those with a smaller order go
// first.
func (c *Client) tryOnce(
	ctx context.Context, name string, o lockOptions, order time.Duration,
) (*Lock, error) {
	called, takes := time.Now(), c.tryTakes(o)
	until := called.Add(takes)
	how := window.Wait{By: until.Add(-takes / 2), Order: order} // half is for the try itself
	return c.inTurn(ctx, name, how, func() (*Lock, error) {
		return c.try(ctx, name, o, nil, called, until)
	})
}

// tryTakes is the longest that a try may take.
func (c *Client) tryTakes(o lockOptions) time.Duration {
	return 2 * min(c.cfg.NodeTimeout, o.ttl/4)
}

// inTurn makes a try when its turn comes. If ctx or the client ends before that, or it would take
// longer than the Wait allows, it makes none.
func (c *Client) inTurn(
	ctx context.Context, name string, how window.Wait, try func() (*Lock, error),
) (*Lock, error) {
	how.Closed = c.done
	place, err := c.tries.Enter(ctx, how)
	switch {
	case errors.Is(err, window.ErrClosed):
		return nil, c.outcomeError("lock", name, quorum.Outcome{Err: quorum.ErrStopped})
	case errors.Is(err, window.ErrNoTurn):
		e := c.outcomeError("lock", name, quorum.Outcome{Verdict: quorum.NoQuorum})
		e.detail = "the nodes were not asked: too many calls are queued in this client"
		return nil, e
	case err != nil:
		return nil, c.outcomeError("lock", name,
			quorum.Outcome{Verdict: quorum.NoQuorum, Err: err})
	}
	result := window.Plain
	defer func() { place.Leave(result) }()
	l, err := try()
	switch {
	case err == nil, errors.Is(err, ErrHeld):
		result = window.Smoothly
	case isSilence(err):
		result = window.Badly
	}
	return l, err
}

// isSilence reports whether a try failed because nodes did not answer in time.
func isSilence(err error) bool {
	var round *RoundError
	if !errors.As(err, &round) {
		return false
	}
	return quorum.FailedBySilence(round.Errs, round.Nodes)
}

// try makes up to maxAttempts attempts until the time given. w is the waiter, nil for TryLock.
// called is when the user's call began, for the Observer.
func (c *Client) try(
	ctx context.Context, name string, o lockOptions, w *waiter, called, until time.Time,
) (*Lock, error) {
	recovered := false
	for attempt := 1; ; attempt++ {
		asked := time.Now()
		out := c.acquire(ctx, w,
			quorum.Claim{Name: name, Token: quorum.NewToken(c.cfg.Identity), TTL: o.ttl, Until: until})
		if out.Verdict == quorum.Won {
			l, err := c.newLock(ctx, name, o, out)
			c.cfg.Observer.round(Round{Op: "lock", Name: name, Votes: out.Votes,
				Nodes: c.engine.Nodes(), Took: time.Since(asked), Err: err})
			if err != nil {
				return nil, err
			}
			c.cfg.Observer.gained(Event{Name: name, Token: l.fencing, Took: time.Since(called)})
			return l, nil
		}
		err := c.outcomeError("lock", name, out)
		c.cfg.Observer.round(Round{Op: "lock", Name: name, Votes: out.Votes,
			Nodes: c.engine.Nodes(), Took: time.Since(asked), Err: err})
		if w == nil && isSilence(err) && (recovered || time.Since(asked) > c.tryTakes(o)/8) {
			if recovered = c.recovers(ctx, until); recovered {
				continue
			}
		}
		if out.Verdict != quorum.Split || attempt >= maxAttempts {
			return nil, err
		}
		// The contender that leads needs some rounds to collect the votes that the others gave
		// back. Whoever asks sooner takes them away again: with pauses of one round, 20 contenders
		// needed 28 ms at p99 for a winner, and one loser in six got no answer; with four, 11 ms
		// and none.
		round, left := max(2*time.Millisecond, time.Since(asked)), time.Until(until)
		pause := min(4*time.Duration(attempt)*round, left/3)
		if left < 2*round || !c.pause(ctx, pause) {
			return nil, err
		}
	}
}

// recovers is called when nodes have not answered a try. Mostly their connections were dead, or not
// made yet, and then they answer before the time of the try is over. Nodes that are known to fail
// are not waited for: they let a try fail at once.
func (c *Client) recovers(ctx context.Context, until time.Time) bool {
	if !c.engine.Connects() {
		return false
	}
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	return c.engine.Recovers(ctx, leastPause/2, c.done)
}

// pause waits for d, and returns false if ctx or the client ended before that.
func (c *Client) pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
	case <-c.done:
	}
	return false
}

// outcomeError turns a lost attempt into an error.
func (c *Client) outcomeError(op, name string, out quorum.Outcome) *RoundError {
	e := c.roundError(op, name, out.Errs)
	e.Votes = out.Votes
	e.Holder, e.Remaining = quorum.Identity(out.Holder), out.Remaining
	e.waits = out.Verdict == quorum.NoQuorum && slices.ContainsFunc(out.Errs, func(n quorum.NodeErr) bool {
		var wait *quorum.WaitError
		return errors.As(n.Err, &wait)
	})
	switch {
	case errors.Is(out.Err, quorum.ErrStopped):
		e.kinds = []error{ErrClosed}
	case out.Err != nil:
		e.kinds = []error{ErrNoQuorum, out.Err}
		e.detail = "the context ended before the nodes had decided"
		if e.Votes >= e.Quorum {
			e.detail = "the context ended first"
		}
	case out.Verdict == quorum.Held:
		e.kinds = []error{ErrHeld}
	case out.Verdict == quorum.Split:
		e.kinds = []error{ErrNoQuorum}
		e.detail = "the votes are split between contenders"
	case out.Unraised:
		e.kinds = []error{ErrNoQuorum}
		e.detail = "too few nodes stored the fencing token in time"
	default:
		e.kinds = []error{ErrNoQuorum}
	}
	return e
}

// roundError begins the error of a round.
func (c *Client) roundError(op, name string, errs []quorum.NodeErr) *RoundError {
	e := &RoundError{Op: op, Name: name, Quorum: c.engine.Quorum(), Nodes: c.engine.Nodes(),
		asker: c.cfg.Identity}
	for _, err := range errs {
		e.Errs = append(e.Errs,
			&NodeError{Node: c.engine.NodeName(err.Node), Op: op, Err: explain(err.Err)})
	}
	return e
}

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
