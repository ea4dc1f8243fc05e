package redlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

// A freeing is one release under way. Calls of Unlock that come meanwhile share it.
type freeing struct {
	lock       *Lock
	began      clock.Reading
	held       time.Duration // how long the lock had been held
	lostBefore bool          // the lock had been lost
	again      bool          // an earlier release had got too few answers
	out        sync.WaitGroup
	over       bool  // guarded by Lock.mu
	another    bool  // guarded by Lock.mu: the lock was valid, and another had it: that stays so
	err        error // readable once nothing is out
}

// Unlock frees the lock. It deletes only keys of this lock, never a rival's. As soon as it is
// called, the lock is not usable any more: its context is done and nothing renews it. It blocks
// until a majority of the nodes is known not to have the key, at most 2 x NodeTimeout. It does not
// look at ctx, so a deferred Unlock also works when ctx has ended. Nodes that did not confirm are
// asked again in the background until the key has expired.
//
// Unlock may be called again; after a success it returns nil. Errors:
//
//   - ErrNoQuorum: too few nodes confirmed. Call it again, or leave the rest to the background.
//   - ErrNotHeld and ErrLost: the lock had been lost before.
//   - ErrNotHeld and ErrHeld: the same, and somebody else has it by now.
//   - ErrNotHeld alone: it never was held, or was detached.
//   - ErrClosed: Close has freed it, or left it to expire.
//
// With WithMinHold the keys are not deleted before that time: they are set to expire then.
//
// A release can be done although its answer is lost. So Unlock also succeeds if the key is gone
// while the lock was still valid; and, when called again after ErrNoQuorum, if a rival has the lock
// by now. One case remains, with Config.Clients that repeat commands by themselves, as go-redis
// does unless MaxRetries is -1: if a rival takes the lock between the release and its repetition,
// Unlock returns ErrNotHeld and ErrHeld although it has freed the lock.
func (l *Lock) Unlock(_ context.Context) error {
	if l == nil || l.client == nil {
		return &RoundError{Op: "unlock", kinds: []error{ErrNotHeld}}
	}
	l.mu.Lock()
	l.judge()
	switch l.state {
	case freed:
		l.mu.Unlock()
		return nil
	case closed, detached:
		defer l.mu.Unlock()
		return l.overError("unlock")
	case held:
		l.finish(unlocking, nil)
	}
	f := l.freeing
	if f == nil || f.over && !f.another {
		f = l.release()
	}
	l.mu.Unlock()
	f.out.Wait() // ends in time, because every message is answered at its deadline
	return f.err
}

// release asks the nodes. Called with l.mu held, which it gives up in between.
func (l *Lock) release() *freeing {
	c := l.client
	f := &freeing{lock: l, began: c.clock.Now()}
	f.held = f.began.Since(l.won)
	f.out.Add(1)
	l.freeing = f
	f.lostBefore, f.again = l.state == gone, l.asked
	l.asked = l.asked || !f.lostBefore
	l.mu.Unlock()
	defer l.mu.Lock()
	l.hold.Release(max(l.options.minHold-f.held, 0), f.decided)
	return f
}

// decided takes note of the result of the release.
func (f *freeing) decided(got quorum.Freeing) {
	l, c := f.lock, f.lock.client
	err := c.freeingError(l.name, got, f.lostBefore, f.again)
	l.mu.Lock()
	if round, ok := err.(*RoundError); ok && f.lostBefore {
		round.detail = l.overError("unlock").detail
	}
	f.over, f.err = true, err
	f.another = !f.lostBefore && errors.Is(err, ErrNotHeld)
	if err == nil {
		l.state = freed
	}
	l.mu.Unlock()
	c.cfg.Observer.round(Round{Op: "unlock", Name: l.name,
		Votes: got.Tally.Ours + got.Tally.Nobody, Nodes: c.engine.Nodes(),
		Took: c.clock.Now().Since(f.began), Err: err})
	if err == nil {
		c.cfg.Observer.freed(Event{Name: l.name, Token: l.fencing, Held: f.held})
	}
	f.out.Done()
}

// freeingError judges a release. lostBefore: the lock had been lost when it was sent. again: an
// earlier release of the same lock had got too few answers.
func (c *Client) freeingError(name string, got quorum.Freeing, lostBefore, again bool) error {
	t, need := got.Tally, c.engine.Quorum()
	free := t.Ours + t.Nobody + t.Twice
	if again {
		free += t.Rival - t.Twice
	}
	if !lostBefore && free >= need {
		return nil
	}
	e := c.roundError("unlock", name, got.Errs)
	e.Votes = free
	e.Holder, e.Remaining = quorum.Identity(got.Holder), got.Remaining
	switch {
	case t.Rival >= need:
		e.kinds = []error{ErrNotHeld, ErrHeld}
	case lostBefore:
		e.kinds = []error{ErrNotHeld, ErrLost}
	default:
		e.kinds = []error{ErrNoQuorum}
	}
	return e
}
