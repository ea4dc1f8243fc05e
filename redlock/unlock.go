package redlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

// A releaseCall is one release round. Concurrent calls of Unlock share it.
type releaseCall struct {
	lock        *Lock
	began       clock.Reading
	held        time.Duration // how long the lock had been held
	lostBefore  bool          // the lock had been lost
	retry       bool          // an earlier release got too few answers
	wg          sync.WaitGroup
	done        bool  // guarded by Lock.mu
	heldByOther bool  // guarded by Lock.mu; another client had the lock, so a retry is futile
	err         error // readable once wg is done
}

// Unlock releases the lock. It deletes only this lock's keys, never another client's. The lock is
// unusable as soon as Unlock is called: its context ends and renewal stops. Unlock blocks until a
// majority of the nodes is known not to have the key, for at most 2 x NodeTimeout. It ignores ctx,
// so a deferred Unlock still works after ctx has ended. Nodes that did not confirm are retried in
// the background until the key expires.
//
// Unlock may be called again; after a success it returns nil. Errors:
//
//   - ErrNoQuorum: too few nodes confirmed. Call Unlock again, or rely on the background retries.
//   - ErrNotHeld and ErrLost: the lock had already been lost.
//   - ErrNotHeld and ErrHeld: the lock had been lost, and another client holds it now.
//   - ErrNotHeld alone: the lock was never held, or was detached.
//   - ErrClosed: Close has released the lock, or left it to expire.
//
// With WithMinHold, an early Unlock sets the keys to expire at the end of that period instead of
// deleting them.
//
// A node can execute a release whose reply is then lost. Unlock therefore also succeeds in two
// cases:
//
//   - The key is already gone, and the lock was still valid.
//   - Unlock is called again after ErrNoQuorum, and another client holds the lock by then.
//
// One ambiguous case remains if Config.Clients retry commands themselves, as go-redis does unless
// MaxRetries is -1. If another client takes the lock between the release and its retry, Unlock
// returns ErrNotHeld and ErrHeld although it did release the lock.
func (l *Lock) Unlock(_ context.Context) error {
	if l == nil || l.client == nil {
		return &RoundError{Op: "unlock", kinds: []error{ErrNotHeld}}
	}
	l.mu.Lock()
	l.checkExpiry()
	switch l.state {
	case freed:
		l.mu.Unlock()
		return nil
	case closed, detached:
		defer l.mu.Unlock()
		return l.endedError("unlock")
	case held:
		l.finish(unlocking, nil)
	}
	call := l.lastRelease
	// Share a release that is in flight. Repeat a failed one, unless it found another holder.
	if call == nil || call.done && !call.heldByOther {
		call = l.release()
	}
	l.mu.Unlock()
	call.wg.Wait() // bounded, because every request completes by its deadline
	return call.err
}

// release starts a release round. Called with l.mu held, which it releases temporarily.
func (l *Lock) release() *releaseCall {
	c := l.client
	call := &releaseCall{lock: l, began: c.clock.Now()}
	call.held = call.began.Since(l.wonAt)
	call.wg.Add(1)
	l.lastRelease = call
	call.lostBefore, call.retry = l.state == lost, l.releaseSent
	l.releaseSent = l.releaseSent || !call.lostBefore
	l.mu.Unlock()
	defer l.mu.Lock()
	l.hold.Release(max(l.options.minHold-call.held, 0), call.decided)
	return call
}

// decided records the result of the release.
func (call *releaseCall) decided(got quorum.ReleaseResult) {
	l, c := call.lock, call.lock.client
	err := c.releaseError(l.name, got, call.lostBefore, call.retry)
	l.mu.Lock()
	if round, ok := err.(*RoundError); ok && call.lostBefore {
		round.detail = l.endedError("unlock").detail
	}
	call.done, call.err = true, err
	call.heldByOther = !call.lostBefore && errors.Is(err, ErrNotHeld)
	if err == nil {
		l.state = freed
	}
	l.mu.Unlock()
	c.cfg.Observer.round(Round{Op: "unlock", Name: l.name,
		Votes: got.Tally.Ours + got.Tally.Nobody, Nodes: c.engine.Nodes(),
		Took: c.clock.Now().Since(call.began), Err: err})
	if err == nil {
		c.cfg.Observer.freed(Event{Name: l.name, Token: l.fencing, Held: call.held})
	}
	call.wg.Done()
}

// releaseError returns the error for the result of a release, or nil on success. lostBefore means
// that the lock was already lost when the release was sent. retry means that an earlier release of
// the same lock got too few answers.
func (c *Client) releaseError(name string, got quorum.ReleaseResult, lostBefore, retry bool) error {
	tally, need := got.Tally, c.engine.Quorum()
	// A node counts as released if it deleted our key or had none. Another client's key also counts
	// if an earlier copy of this release may have made room for it: after a resent request (Twice),
	// and on every node in a retry.
	free := tally.Ours + tally.Nobody + tally.Twice
	if retry {
		free += tally.Rival - tally.Twice
	}
	if !lostBefore && free >= need {
		return nil
	}
	e := c.roundError("unlock", name, got.Errs)
	e.Votes = free
	e.Holder, e.Remaining = quorum.Identity(got.Holder), got.Remaining
	switch {
	case tally.Rival >= need:
		e.kinds = []error{ErrNotHeld, ErrHeld}
	case lostBefore:
		e.kinds = []error{ErrNotHeld, ErrLost}
	default:
		e.kinds = []error{ErrNoQuorum}
	}
	return e
}
