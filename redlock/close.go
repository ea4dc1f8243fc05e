package redlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum"
)

// Close releases the locks that are still held and stops all background work. It blocks for at most
// 4 x NodeTimeout, which by default is the TTL, up to 20 s. Use Shutdown to set another limit. Keys
// on unreachable nodes expire with their TTL.
//
// The contexts of held locks end with the cause ErrClosed, and waiting calls return that error.
// Your own go-redis clients stay open.
//
// Close does not wait for the work under a lock, so the next holder can overlap it. Let each Do
// return first; otherwise the log warns.
func (c *Client) Close() error {
	if !c.initialized() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 4*c.engine.NodeTimeout())
	defer cancel()
	return c.closeWithin(ctx, onlyHeld)
}

// Shutdown is like Close, but may block until ctx ends. Use it for clients with tens of thousands
// of locks, or to wait for failing nodes. It returns as soon as all locks are released or their
// keys have expired. That includes the locks whose release Unlock or Do could not confirm.
//
// If ctx ends first, the client is still closed, and the error also matches the error of ctx. If
// ctx has already ended, no lock is released.
//
// Close and Shutdown may be called several times, even concurrently. The first call that runs out
// of time also ends the others, and all return the same result.
func (c *Client) Shutdown(ctx context.Context) error {
	if !c.initialized() {
		return nil
	}
	if ctx == nil {
		return withOp("shutdown", "", invalid("the context is nil"))
	}
	err := c.closeWithin(ctx, alsoUnconfirmed)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w (%w)", err, ctx.Err())
	}
	return err
}

// A closeScope says which locks the closing waits for.
type closeScope uint8

const (
	onlyHeld        closeScope = iota // so an outage does not delay the exit of an idle client
	alsoUnconfirmed                   // see unconfirmedReleases
)

// closeWithin closes the client on the first call, and waits for the result on every call. When ctx
// ends, the closing is cut short for all callers.
func (c *Client) closeWithin(ctx context.Context, scope closeScope) error {
	defer context.AfterFunc(ctx, c.abortClose)()
	c.mu.Lock()
	first := !c.closed
	c.closed = true
	c.mu.Unlock()
	if first {
		if ctx.Err() != nil {
			c.abortClose() // AfterFunc may take a moment
		}
		c.closeErr = c.close(c.closeCtx, scope)
		c.abortClose()
		close(c.closeDone)
	}
	// This is a channel and not a sync.Once, because virtual time in a testing/synctest bubble does
	// not advance while a goroutine waits for a mutex.
	<-c.closeDone
	return c.closeErr
}

// close ends and releases the held locks, waits for the calls in flight, and closes the engine.
func (c *Client) close(ctx context.Context, scope closeScope) error {
	close(c.closing)
	c.votes.stop()
	c.engine.Stop()

	var held []closedHold
	for _, l := range c.renewer.close() {
		if hold, ok := l.endOnClose(); ok { // all contexts end before the first release
			held = append(held, hold)
		}
	}
	logged := make(chan struct{})
	go func() {
		defer close(logged)
		c.logWorkInProgress(held)
	}()
	errs := []error{c.releaseAll(ctx, held)}
	if errs[0] != nil {
		reportUnreleased(held)
	}
	if scope == alsoUnconfirmed {
		errs = append(errs, c.releaseAll(ctx, c.unconfirmed.collect(ctx, c.cfg.limits.ForUnlock())))
	}
	clock.SleepUnless(ctx, maxLogWait, logged)
	// Calls in flight finish within this time, unless one of Config.Redis blocks for longer.
	ctx, cancel := context.WithTimeout(ctx, 4*c.engine.NodeTimeout())
	defer cancel()
	returned := make(chan struct{})
	go func() { c.calls.Wait(); close(returned) }()
	select {
	case <-returned:
	case <-ctx.Done():
	}
	if err := c.engine.Close(ctx); err != nil {
		errs = append(errs, redisnode.Mark(err, ErrClosed))
	}
	return errors.Join(errs...)
}

const (
	// maxLoggedNames limits the names in a warning about many locks.
	maxLoggedNames = 10
	// maxLogWait is how long Close waits for its warning. The process may exit next, but a blocked
	// log must not use up its time for that.
	maxLogWait = 250 * time.Millisecond
)

// logWorkInProgress warns if Close releases locks whose Do has not returned.
func (c *Client) logWorkInProgress(held []closedHold) {
	var names []string
	for _, h := range held {
		if h.inUse {
			names = append(names, h.event.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	c.log.Warn("redlock: client closed during Do; the next holder may overlap its work, so wait"+
		" for Do to return before Close", "locks", len(names),
		"names", names[:min(len(names), maxLoggedNames)])
}

// closeWindow is the number of releases that Close keeps in flight. Without a limit, most releases
// would time out in the send queues. After a round with timeouts Close uses closeSlowWindow, so
// that the retries do not overload the nodes again.
const (
	closeWindow     = 1024
	closeSlowWindow = 128
)

// releaseAll releases the locks, until ctx ends. It retries unconfirmed releases until their keys
// expire. It returns one summary error, because there may be thousands of locks.
func (c *Client) releaseAll(ctx context.Context, held []closedHold) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.MaxTTL)
	defer cancel()
	total := len(held)
	released := 0
	limit := closeWindow
	var failure error
	for wait := minPause; ; wait = min(2*wait, maxPause) {
		freed, retry, err := c.releaseEach(ctx, held, limit)
		if isTimeout(err) {
			limit = closeSlowWindow
		}
		released += freed
		held = retry
		failure = cmp.Or(err, failure)
		if len(held) == 0 || !c.awaitNodes(ctx, held, wait) {
			break
		}
	}
	if released == total {
		return nil
	}
	return fmt.Errorf(
		"redlock: close: %d of %d locks were not released and will expire with their TTL: %w",
		total-released, total, cmp.Or(failure, error(ErrNoQuorum)))
}

// awaitNodes blocks until a majority is reachable, checking at the given interval. It returns false
// if ctx ends or the keys of all these locks expire first.
func (c *Client) awaitNodes(ctx context.Context, held []closedHold, interval time.Duration) bool {
	now, left := c.clock.Now().Mono, time.Duration(0)
	for _, h := range held {
		left = max(left, h.expiresAt-now)
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	return c.engine.AwaitQuorum(ctx, interval, nil)
}

// releaseEach tries once to release each lock. It returns the number of released locks, and the
// locks that are worth a retry.
func (c *Client) releaseEach(
	ctx context.Context, held []closedHold, limit int,
) (freed int, retry []closedHold, failure error) {
	type result struct {
		closedHold
		err error
	}
	window, results := make(chan struct{}, limit), make(chan result, len(held))
	sent := 0
	for ctx.Err() == nil && sent < len(held) {
		select {
		case window <- struct{}{}:
			h := held[sent]
			sent++
			h.lock.hold.Release(h.keep(c.clock.Now()), func(got quorum.ReleaseResult) {
				const lostBefore, isRetry = false, true
				err := c.releaseError(h.event.Name, got, lostBefore, isRetry)
				if err == nil && !h.unlocked {
					c.cfg.Observer.freed(h.event)
					h.lock.reportEnd(h.event.Held, nil)
				}
				results <- result{h, err}
				<-window
			})
		case <-ctx.Done():
		}
	}
	for range sent {
		select {
		case r := <-results:
			if r.err == nil {
				freed++
				continue
			}
			failure = cmp.Or(failure, r.err)
			if errors.Is(r.err, ErrNoQuorum) {
				retry = append(retry, r.closedHold)
			}
		case <-ctx.Done():
			return freed, nil, failure
		}
	}
	return freed, retry, failure
}

// reportUnreleased reports the end of those locks whose release was not confirmed. The others have
// been reported already.
func reportUnreleased(held []closedHold) {
	for _, h := range held {
		h.lock.reportEnd(h.event.Held, &RoundError{Op: "unlock", Name: h.event.Name,
			kinds: []error{ErrNoQuorum}, detail: "the client was closed first"})
	}
}

// A closedHold is a lock that the closing client must release.
type closedHold struct {
	lock      *Lock
	event     Event         // for the Observer
	inUse     bool          // see Lock.inUse
	expiresAt time.Duration // see Lock.keysExpireAt
	unlocked  bool          // Unlock was called, and has reported to the Observer
	keepUntil time.Duration // if unlocked, the monotonic time at which WithMinHold ends
}

// keep returns how long the keys must remain after a release.
func (h closedHold) keep(now clock.Reading) time.Duration {
	if !h.unlocked {
		return 0
	}
	return max(h.keepUntil-now.Mono, 0)
}

// closedHold describes the lock for its release. Called with l.mu held.
func (l *Lock) closedHold() closedHold {
	return closedHold{lock: l, inUse: l.inUse, expiresAt: l.keysExpireAt(),
		event: Event{Name: l.name, Token: l.fencing, Held: l.client.clock.Now().Since(l.wonAt)}}
}

// endOnClose ends a lock because its client is closed, and returns the keys to release. It returns
// false if the lock had already ended.
func (l *Lock) endOnClose() (closedHold, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state != held {
		return closedHold{}, false
	}
	l.finish(closed, &RoundError{Op: "hold", Name: l.name, kinds: []error{ErrClosed}})
	return l.closedHold(), true
}
