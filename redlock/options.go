package redlock

import (
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

// A LockOption changes one call of TryLock, Lock, Do or Resume.
type LockOption func(*lockOptions)

type lockOptions struct {
	holdOptions
	faults []error
}

// holdOptions are those that matter while the lock is held.
type holdOptions struct {
	ttl        time.Duration
	renewEvery time.Duration
	maxHold    time.Duration // 0: no limit
	minHold    time.Duration
	noRenewal  bool
	drift      float64 // the drift factor
}

// validUntil returns when the validity ends that the nodes gave for a TTL, if that round began at
// started.
func (o *holdOptions) validUntil(ttl time.Duration, started clock.Reading) clock.Reading {
	return started.Add(quorum.Validity(ttl, 0, o.drift))
}

// WithTTL uses another TTL than Config.TTL for this lock: at most Config.MaxTTL, and long enough
// that something is left after the allowance for drift. Requests to the nodes for this lock take at
// most a quarter of it, and it is renewed every third of it. The nodes round parts of a millisecond
// up.
func WithTTL(ttl time.Duration) LockOption {
	return func(o *lockOptions) { o.ttl, o.renewEvery = ttl, ttl/3 }
}

// WithMaxHold ends the lock after d at the latest, counted from the request that won it. It is lost
// then: its context ends, with a cause that matches ErrLost, shortly before its keys expire.
func WithMaxHold(d time.Duration) LockOption {
	return func(o *lockOptions) {
		if d <= 0 {
			o.faults = append(o.faults, invalid("WithMaxHold(%v): must be positive", d))
		}
		o.maxHold = d
	}
}

// WithMinHold keeps the name taken for at least d, counted from the request that won it, however
// short the work is. An earlier Unlock does not free the lock but makes it expire at that time. Use
// it for work that must not be repeated within d. At most the TTL of the lock. Close frees the lock
// at once.
func WithMinHold(d time.Duration) LockOption {
	return func(o *lockOptions) {
		if d <= 0 {
			o.faults = append(o.faults, invalid("WithMinHold(%v): must be positive", d))
		}
		o.minHold = d
	}
}

// WithoutRenewal leaves renewing to you: the lock ends with its validity unless you call Extend. By
// default it allows for less clock drift than others, and so lasts longer; see Config.DriftFactor.
func WithoutRenewal() LockOption {
	return func(o *lockOptions) { o.noRenewal = true }
}

// options puts the options together and checks them, all faults at once.
func (c *Client) options(opts []LockOption) (lockOptions, error) {
	if !c.made() {
		return lockOptions{}, errNotMade
	}
	usual := holdOptions{ttl: c.cfg.TTL, renewEvery: c.cfg.RenewEvery, drift: c.cfg.driftFactor(true)}
	if len(opts) == 0 { // New has checked these
		return lockOptions{holdOptions: usual}, nil
	}
	o := lockOptions{holdOptions: usual}
	fault := func(format string, args ...any) { o.faults = append(o.faults, invalid(format, args...)) }
	for _, opt := range opts {
		if opt == nil {
			fault("a LockOption is nil")
			continue
		}
		opt(&o)
	}
	option, most := "WithTTL", "the lock's TTL, %v; see WithTTL"
	if o.ttl <= 0 || o.ttl > c.cfg.MaxTTL {
		if o.ttl <= 0 {
			fault("WithTTL(%v): must be positive", o.ttl)
		} else {
			fault("WithTTL(%v): above Config.MaxTTL, %v", o.ttl, c.cfg.MaxTTL)
		}
		// Check the other options with the longest TTL that is allowed. So they are reported only
		// if they are wrong with every TTL.
		o.ttl, most = c.cfg.MaxTTL, "Config.MaxTTL, %v"
	}
	if o.maxHold > 0 && o.maxHold < o.ttl {
		option, most = "WithMaxHold", "WithMaxHold, %v"
		o.ttl, o.renewEvery = o.maxHold, min(o.renewEvery, o.maxHold/3)
	}
	if o.minHold > o.ttl {
		fault("WithMinHold(%v): above "+most, o.minHold, o.ttl)
	}
	o.drift = c.cfg.driftFactor(!o.noRenewal)
	if drift := quorum.Drift(o.ttl, o.drift); drift >= o.ttl {
		fault("%s(%v): leaves no validity after the drift allowance of %v", option, o.ttl, drift)
	}
	return o, errors.Join(o.faults...)
}
