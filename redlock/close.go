package redlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/quorum"
)

// Close frees the locks that are still held and ends everything the client started. It blocks until
// that is done, at most 4 x NodeTimeout; see Shutdown if that may be too short. The contexts of held
// locks end with the cause ErrClosed; calls that are waiting and all later ones return ErrClosed.
// Config.Clients stay open. Keys on nodes that could not be reached expire with their TTL. Closing
// again is harmless and returns the same result.
func (c *Client) Close() error {
	if !c.made() {
		return nil // there is nothing
	}
	ctx, cancel := context.WithTimeout(context.Background(), 4*c.cfg.NodeTimeout)
	defer cancel()
	return c.closeWithin(ctx)
}

// Shutdown is Close that may take until ctx ends: for clients with tens of thousands of locks, and
// to wait for nodes that are in trouble. It returns as soon as all is done, or the keys have expired.
// If ctx ended before that, the error also matches that of ctx, and the client is closed all the
// same; with a context that has ended, nothing is freed.
//
// Close and Shutdown may be called several times, also concurrently. The first whose time is over
// ends the others, too, and all return the same result.
func (c *Client) Shutdown(ctx context.Context) error {
	if !c.made() {
		return nil
	}
	if ctx == nil {
		return during("shutdown", "", invalid("the context is nil"))
	}
	err := c.closeWithin(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w (%w)", err, ctx.Err())
	}
	return err
}

func (c *Client) closeWithin(ctx context.Context) error {
	defer context.AfterFunc(ctx, c.hurry)()
	c.mu.Lock()
	first := !c.closed
	c.closed = true
	c.mu.Unlock()
	if first {
		if ctx.Err() != nil {
			c.hurry() // AfterFunc may take a moment
		}
		c.closeErr = c.close(c.ending)
		c.hurry()
		close(c.gone)
	}
	// A channel and not a sync.Once: in a bubble of testing/synctest, time stands still for those
	// who wait for a mutex.
	<-c.gone
	return c.closeErr
}

func (c *Client) close(ctx context.Context) error {
	close(c.done)
	c.engine.Stop()

	var held []closedHold
	for _, l := range c.renewer.close() {
		if hold, ok := l.endOnClose(); ok { // all contexts end before the first release
			held = append(held, hold)
		}
	}
	errs := []error{c.freeAll(ctx, held)}
	// What is still under way ends by itself within this time, unless a user's client does not.
	ctx, cancel := context.WithTimeout(ctx, 4*c.cfg.NodeTimeout)
	defer cancel()
	returned := make(chan struct{})
	go func() { c.calls.Wait(); close(returned) }()
	select {
	case <-returned:
	case <-ctx.Done():
	}
	errs = append(errs, c.engine.Close(ctx))
	return errors.Join(errs...)
}

// closeWindow is how many releases Close sends at once. If very many were sent together, most would
// wait in the senders until they are given up. After a round that the nodes did not answer in time it
// sends only closeSlowly at once, or each round would overload them again.
const (
	closeWindow = 1024
	closeSlowly = 128
)

// freeAll frees the locks that were held when the client was closed, as far as there is time. If too
// few nodes confirm that, it tries again while the keys live. Its one error sums up what was left,
// because nobody could read the errors of thousands of locks.
func (c *Client) freeAll(ctx context.Context, held []closedHold) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.MaxTTL)
	defer cancel()
	all, done, atOnce := len(held), 0, closeWindow
	var failed error
	for wait := leastPause; ; wait = min(2*wait, mostPause) {
		freed, again, err := c.freeEach(ctx, held, atOnce)
		if round, ok := errors.AsType[*RoundError](err); ok && quorum.FailedBySilence(round.Errs, round.Nodes) {
			atOnce = closeSlowly
		}
		done, held, failed = done+freed, again, cmp.Or(err, failed)
		if len(held) == 0 || !c.engine.Recovers(ctx, wait, nil) {
			break
		}
	}
	if done == all {
		return nil
	}
	return fmt.Errorf("redlock: close: %d of %d locks were not released and will expire with their TTL: %w",
		all-done, all, cmp.Or(failed, error(ErrNoQuorum)))
}

// freeEach frees locks, and returns how many it has freed, and which may be freed by another try.
func (c *Client) freeEach(
	ctx context.Context, held []closedHold, atOnce int,
) (freed int, again []closedHold, failed error) {
	type result struct {
		closedHold
		err error
	}
	window, results := make(chan struct{}, atOnce), make(chan result, len(held))
	sent := 0
	for ctx.Err() == nil && sent < len(held) {
		select {
		case window <- struct{}{}:
			h := held[sent]
			sent++
			h.hold.Release(0, func(got quorum.Freeing) {
				err := c.freeingError(h.event.Name, got, false, true)
				if err == nil {
					c.cfg.Observer.freed(h.event)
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
			failed = cmp.Or(failed, r.err)
			if errors.Is(r.err, ErrNoQuorum) {
				again = append(again, r.closedHold)
			}
		case <-ctx.Done():
			return freed, nil, failed
		}
	}
	return freed, again, failed
}

// A closedHold is a lock that Close found held.
type closedHold struct {
	hold  *quorum.Hold
	event Event // once it is freed
}

// endOnClose ends a lock because its client is closed, and returns what to free. ok is false if it
// was not held any more.
func (l *Lock) endOnClose() (closedHold, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state != held {
		return closedHold{}, false
	}
	l.finish(closed, &RoundError{Op: "hold", Name: l.name, kinds: []error{ErrClosed}})
	return closedHold{hold: l.hold, event: Event{Name: l.name, Token: l.fencing,
		Held: l.client.clock.Now().Since(l.won)}}, true
}
