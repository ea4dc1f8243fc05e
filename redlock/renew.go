package redlock

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

// leastRetry is the least time between a failed renewal and the next try.
const leastRetry = 10 * time.Millisecond

// refreshEvery is how often extends also prolong the life of the fencing register, which is an hour or
// more.
const refreshEvery = 30 * time.Minute

// nextLook is when the renewer has to look at the lock next. Called with l.mu held.
func (l *Lock) nextLook() time.Duration {
	if l.options.noRenewal || l.renewing {
		return l.until.Mono
	}
	return min(l.renewAt.Mono, l.until.Mono)
}

// tick is called by the renewer when the lock is due.
func (l *Lock) tick() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.judge()
	if l.state != held {
		return
	}
	due := !l.options.noRenewal && !l.renewing && l.client.clock.Now().Until(l.renewAt) <= 0
	if due {
		l.renewing = true
	}
	l.client.renewer.schedule(l, l.nextLook())
	if due {
		l.client.renewer.enqueue(l)
	}
}

// renew starts a renewal and returns true; the renewer's done is called when it is decided. It
// returns false if the lock is over, or if WithMaxHold leaves nothing to gain.
func (l *Lock) renew() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.judge()
	if l.state != held {
		return false
	}
	now := l.client.clock.Now()
	ttl, ok := l.extendTTL(now)
	if !ok {
		l.renewing, l.renewAt = false, l.until
		return false
	}
	l.extend(now, ttl, func(x quorum.Extension, err error) {
		l.renewed(x, err)
		l.client.renewer.done()
	})
	return true
}

// renewed plans the next renewal.
func (l *Lock) renewed(x quorum.Extension, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewing = false
	if l.state != held {
		return
	}
	now := l.client.clock.Now()
	if err == nil {
		// Count from the start of this renewal and not from now, so that delays do not add up.
		l.renewAt = x.Started.Add(l.options.renewEvery)
	} else {
		// Try again while the lock is valid, at shorter and shorter intervals.
		l.renewAt = now.Add(max(now.Until(l.until)/8, leastRetry))
	}
	l.client.renewer.schedule(l, l.nextLook())
}

// extendTTL is the TTL to ask for; near the end of WithMaxHold that is less than the lock's own. It
// returns false if the validity would not grow. Called with l.mu held.
func (l *Lock) extendTTL(now clock.Reading) (time.Duration, bool) {
	ttl := l.options.ttl
	if ends, ok := l.ends(); ok {
		ttl = min(ttl, now.Until(ends))
	}
	if ttl <= 0 {
		return 0, false
	}
	return ttl, l.options.validUntil(ttl, now).Mono > l.until.Mono
}

// extend asks the nodes. When they have decided it applies the verdict and calls done, without
// l.mu. Called with l.mu held, which it releases in between.
func (l *Lock) extend(now clock.Reading, ttl time.Duration, done func(quorum.Extension, error)) {
	keepRegister := now.Since(l.refreshed) >= refreshEvery
	if keepRegister {
		l.refreshed = now
	}
	began := time.Now()
	decided := func(x quorum.Extension) {
		err := l.apply(x, ttl)
		l.client.cfg.Observer.round(Round{Op: "extend", Name: l.name, Votes: x.Tally.Ours,
			Nodes: l.client.engine.Nodes(), Took: time.Since(began), Err: err})
		done(x, err)
	}
	// The engine may call back before Extend returns, where nodes are known to fail. Should an
	// Unlock come in between, this extend finds no key of ours and its verdict is not looked at.
	l.mu.Unlock()
	l.hold.Extend(ttl, keepRegister, decided, l.heal)
	l.mu.Lock()
}

// apply takes in what the nodes said to an extend.
func (l *Lock) apply(x quorum.Extension, ttl time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.judge() // an extend never succeeds after the local validity
	if l.state != held {
		return l.overError("extend")
	}
	c := l.client
	err := c.roundError("extend", l.name, x.Errs)
	err.Votes = x.Tally.Ours
	err.Holder, err.Remaining = quorum.Identity(x.Holder), x.Remaining
	switch {
	case x.Verdict == quorum.HoldGone:
		err.kinds = []error{ErrLost}
		err.detail = "its keys are gone from a majority of the nodes"
		if x.Tally.Rival >= c.engine.Quorum() {
			err.detail = "another client holds it"
		}
		l.lose(err, true)
		return err
	case c.misdated(x.Started):
		err.kinds, l.failed = []error{ErrNoQuorum}, err
		err.detail = "this machine was suspended during the round"
		return err
	case x.Verdict == quorum.HoldUnknown:
		err.kinds, l.failed = []error{ErrNoQuorum}, err
		return err
	}
	l.failed = nil
	if until := l.options.validUntil(ttl, x.Started); until.Mono > l.until.Mono {
		l.until = until
	}
	l.judge()
	if l.state != held {
		return l.overError("extend")
	}
	return nil
}

// heal plants the key on nodes that answered an extend without having it, if the lock is still held.
func (l *Lock) heal(missing quorum.Set) {
	if missing == 0 {
		return
	}
	l.mu.Lock()
	l.judge()
	ttl, _ := l.extendTTL(l.client.clock.Now())
	wanted := l.state == held && ttl >= time.Millisecond
	l.mu.Unlock()
	if wanted {
		l.hold.Plant(missing, ttl, l.fencing)
	}
}

// Extend prolongs the lock to its full TTL from now. You need it only with WithoutRenewal. It asks
// the nodes once and blocks until a majority has answered, at most NodeTimeout, or until ctx ends.
// Only nodes that still have the key count; nodes that lost it get it again afterwards.
//
// Errors:
//
//   - ErrLost: the lock is over. Its validity had ended, or its keys were gone from a majority of
//     the nodes.
//   - ErrNoQuorum: too few nodes answered. The lock stays usable until Until.
//   - The error of ctx: the same.
//   - ErrNotHeld: it was freed.
//   - ErrClosed: the client is closed.
func (l *Lock) Extend(ctx context.Context) error {
	if l == nil || l.client == nil {
		return &RoundError{Op: "extend", kinds: []error{ErrNotHeld}}
	}
	if ctx == nil {
		return during("extend", l.name, invalid("the context is nil"))
	}
	if err := ctx.Err(); err != nil {
		return &RoundError{Op: "extend", Name: l.name, kinds: []error{err}}
	}
	result := make(chan error, 1)
	l.mu.Lock()
	l.judge()
	if l.state != held {
		defer l.mu.Unlock()
		return l.overError("extend")
	}
	now := l.client.clock.Now()
	ttl, ok := l.extendTTL(now)
	if !ok && ttl < time.Millisecond {
		defer l.mu.Unlock()
		e := &RoundError{Op: "extend", Name: l.name, kinds: []error{ErrInvalid}}
		e.detail = "WithMaxHold has been reached"
		return e
	}
	l.extend(now, ttl, func(x quorum.Extension, err error) {
		if err == nil {
			l.mu.Lock()
			if l.state == held {
				l.renewAt = x.Started.Add(l.options.renewEvery)
				l.client.renewer.schedule(l, l.nextLook())
			}
			l.mu.Unlock()
		}
		result <- err
	})
	l.mu.Unlock()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		e := l.client.roundError("extend", l.name, nil)
		e.kinds = []error{ErrNoQuorum, ctx.Err()}
		e.detail = "the context ended before the nodes had decided"
		return e
	}
}
