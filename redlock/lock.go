package redlock

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

// A Lock is a name that is held, from the call that won it until it is freed or lost. Its methods
// may be called concurrently. A nil or zero Lock is harmless: it holds nothing, and its methods say
// so.
type Lock struct {
	client  *Client
	name    string
	hold    *quorum.Hold // its keys on the nodes
	fencing uint64
	options holdOptions
	base    context.Context // of the call: values only
	won     clock.Reading   // when the round that won it began

	index int           // in renewer.locks, -1: not there; guarded by renewer.mu
	due   time.Duration // when the renewer looks at it; guarded by renewer.mu

	mu        sync.Mutex // guards all below
	state     state
	cause     error         // why it ended, for contexts; see ended
	until     clock.Reading // end of the validity
	renewAt   clock.Reading // when the next renewal is due
	renewing  bool
	failed    *RoundError   // the last renewal, if it failed
	refreshed clock.Reading // when the register's life was last prolonged
	lost      chan struct{} // made when asked for
	context   *lockContext  // made when asked for
	contexts  []context.CancelCauseFunc
	freeing   *freeing // the release under way, or the last one
	asked     bool     // a release was sent while the lock was valid
}

// state is where a Lock is in its life.
type state uint8

const (
	neverHeld state = iota
	held
	unlocking // Unlock began: not usable any more, perhaps not freed yet
	freed
	gone     // lost
	closed   // by Client.Close
	detached // by Detach: somebody else goes on
)

// newLock begins to hold what the nodes have granted, if its validity is not over by now.
func (c *Client) newLock(
	ctx context.Context, name string, o lockOptions, out quorum.Outcome,
) (*Lock, error) {
	l := &Lock{
		client: c, name: name, hold: out.Hold, fencing: out.Fencing, options: o.holdOptions, base: ctx,
		won: out.Started, index: -1, state: held,
		until: o.validUntil(o.ttl, out.Started), renewAt: out.Started.Add(o.renewEvery),
		refreshed: out.Started,
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var err *RoundError
	switch now := c.clock.Now(); {
	case now.Until(l.until) <= 0 || c.misdated(l.won):
		err = c.roundError("lock", name, out.Errs)
		err.Votes, err.kinds = out.Votes, []error{ErrNoQuorum}
		err.detail = fmt.Sprintf("the round took longer than the validity of a TTL of %v", o.ttl)
	case !c.renewer.schedule(l, l.nextLook()):
		err = &RoundError{Op: "lock", Name: name, kinds: []error{ErrClosed}}
	default:
		return l, nil
	}
	l.state = gone
	l.hold.Release(0, nil)
	return nil, err
}

// ends returns when WithMaxHold ends the lock, if that option was given.
func (l *Lock) ends() (clock.Reading, bool) {
	return l.won.Add(l.options.maxHold), l.options.maxHold > 0
}

// String describes the lock for logs. It leaves out the owner token, with which others could free
// the lock.
func (l *Lock) String() string { return fmt.Sprintf("lock %q with token %d", l.Name(), l.Token()) }

// Name returns the name of the lock.
func (l *Lock) Name() string {
	if l == nil {
		return ""
	}
	return l.name
}

// Token returns the fencing token: every later holder of the same name has a larger one. Pass it to
// the resource that the lock protects, if that can refuse a token smaller than one it has already
// seen. It fits into 53 bits.
func (l *Lock) Token() uint64 {
	if l == nil {
		return 0
	}
	return l.fencing
}

// Until returns when the lock ends unless it is renewed, on this machine's wall clock. The
// allowance for clock drift is already taken off. For a Lock that was never held it is the zero
// time.
func (l *Lock) Until() time.Time {
	if l == nil || l.client == nil {
		return time.Time{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.until.Time()
}

// Remaining returns how long the lock is still valid. It is 0 or less when the lock is over: lost,
// freed or never held.
//
// It reads the monotonic and the wall clock at the moment of the call, and the one that leaves less
// time counts. So a process that was frozen or suspended sees the loss at its first look.
func (l *Lock) Remaining() time.Duration {
	if l == nil || l.client == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.judge()
	left := l.client.clock.Now().Until(l.until)
	if l.state != held {
		return min(left, 0)
	}
	return left
}

// Lost returns a channel that is closed when the lock is lost: its validity ended, its keys were
// gone from a majority of the nodes, or WithMaxHold was reached. Unlock and Close do not close it.
func (l *Lock) Lost() <-chan struct{} {
	if l == nil || l.client == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost == nil {
		l.lost = make(chan struct{})
		if l.state == gone {
			close(l.lost)
		}
	}
	l.judge()
	return l.lost
}

// judge ends the lock if its validity is over. Called with l.mu held.
func (l *Lock) judge() {
	if l.state != held {
		return
	}
	if now := l.client.clock.Now(); now.Until(l.until) <= 0 {
		err := &RoundError{Op: "hold", Name: l.name, kinds: []error{ErrLost}}
		if ends, ok := l.ends(); ok && l.until.Add(time.Millisecond).Until(ends) <= l.drift() {
			err.detail = fmt.Sprintf("it reached its WithMaxHold of %v", l.options.maxHold)
			l.lose(err, false)
			return
		}
		err.detail = "its validity expired"
		if l.failed != nil {
			err.Errs = l.failed.Errs
		}
		l.lose(err, true)
	}
}

// shorten takes d off the validity: time that passed while our clocks stood still.
func (l *Lock) shorten(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state != held {
		return
	}
	l.until, l.renewAt = l.until.Add(-d), l.renewAt.Add(-d)
	l.judge()
	if l.state == held {
		l.client.renewer.schedule(l, l.nextLook())
	}
}

// drift is the allowance that l.until is reduced by. Called with l.mu held.
func (l *Lock) drift() time.Duration {
	return quorum.Drift(l.options.ttl, l.options.drift) + time.Millisecond
}

// lose ends the lock as lost. First its contexts end, so that nothing takes it for held any more;
// then the loss is reported; then, if release is true, what is left on the nodes is freed. At the
// end of WithMaxHold the keys are left to expire, because the holder may need a moment to stop.
// Called with l.mu held.
func (l *Lock) lose(err *RoundError, release bool) {
	l.finish(gone, err)
	if l.lost != nil {
		close(l.lost)
	}
	c, name, fencing := l.client, l.name, l.fencing
	span := c.clock.Now().Since(l.won)
	c.callbacks.Add(func() {
		c.log.Warn("redlock: lock lost", "name", name, "token", fencing, "cause", err)
		c.cfg.Observer.lost(Event{Name: name, Token: fencing, Held: span, Err: err})
	})
	if release {
		l.hold.Release(0, nil) // calls nobody back, so l.mu may be held
	}
}

// finish ends the hold and all its contexts. Called with l.mu held.
func (l *Lock) finish(to state, cause error) {
	l.state, l.cause = to, cause
	l.client.renewer.remove(l)
	for _, cancel := range l.contexts {
		cancel(l.ended())
	}
	l.contexts = nil
}

// ended returns why the lock is over, for its contexts. After an Unlock this error is made only
// when it is asked for, because it rarely is. Called with l.mu held.
func (l *Lock) ended() error {
	if l.cause == nil {
		l.cause = &RoundError{Op: "hold", Name: l.name, kinds: []error{ErrNotHeld},
			detail: "it was unlocked"}
	}
	return l.cause
}

// overError says why a lock that is over cannot be used. Called with l.mu held.
func (l *Lock) overError(op string) *RoundError {
	e := &RoundError{Op: op, Name: l.name}
	switch l.state {
	case gone:
		e.kinds = []error{ErrLost}
		if cause, ok := l.cause.(*RoundError); ok {
			e.detail, e.Holder, e.Remaining = cause.detail, cause.Holder, cause.Remaining
			e.Errs = cause.Errs
		}
	case closed:
		e.kinds = []error{ErrClosed}
	default:
		e.kinds = []error{ErrNotHeld}
	}
	return e
}
