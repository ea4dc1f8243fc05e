package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// DefaultGuard is the default of WithGuard.
const DefaultGuard = 500 * time.Millisecond

// resignPause is how long an elector that resigned leaves the lease to the others.
const resignPause = time.Second

// An Elector elects one replica as the leader, which then runs all jobs. Give AsLocker to gocron.
// It campaigns in the background as soon as it is made, so that there is a leader before the first
// tick, and again whenever it has lost the lead. Its methods may be called concurrently.
//
// At each tick at most one replica is told that it leads, as long as the replicas' clocks agree
// within WithGuard. If they do not, a tick near a change of the leader may run twice or not at all.
// A Scheduler does not have this limit, because its ticks have an identity.
//
// gocron counts the intervals of a DurationJob from the start of each replica. When the leader
// changes, the next run of such a job therefore comes up to an interval late, or as little as
// WithGuard after the last. Crons, and times of day in one location, are the same on all replicas.
//
// A tick that is due while nobody leads is run by nobody: that is for two round trips after Resign or
// Close, and after the death of a leader until its lease ends. Neither does a new leader run a tick
// that comes within WithGuard of the last tick of the leader before, whichever job that was of. A
// Scheduler runs all these.
type Elector struct {
	access    bridge.Access
	name      string // of the election
	lease     string // name of the lease lock
	ttl       time.Duration
	guard     time.Duration
	onChange  func(leading bool)
	callbacks notify.Queue
	skips     *skips

	cancel context.CancelFunc
	ended  chan struct{} // closed when the campaign is over

	mu     sync.Mutex // guards below
	term   *term      // nil: this replica does not lead
	closed bool
}

// An ElectorOption changes what NewElector makes.
type ElectorOption func(*Elector)

// WithLeaseTTL sets how long the lease outlives a leader that died, and so how long there is none
// then. Default the client's TTL, at most its MaxTTL.
func WithLeaseTTL(ttl time.Duration) ElectorOption {
	return func(e *Elector) { e.ttl = ttl }
}

// WithGuard sets how long after the last tick of a leader the next leader runs none. It has to be
// more than the replicas' clocks are apart and timers are late, and less than the shortest time between
// two ticks, of whichever jobs. Default 500 ms.
func WithGuard(d time.Duration) ElectorOption {
	return func(e *Elector) { e.guard = d }
}

// WithOnChange sets a function that is called with true when this replica begins to lead, and with
// false when it ceases to. Calls come one after the other, and nothing waits for them: IsLeader has
// already changed its answer by then.
func WithOnChange(f func(leading bool)) ElectorOption {
	return func(e *Elector) { e.onChange = f }
}

// NewElector makes an Elector and begins to campaign for the election of that name. It does not
// block. Close it when the replica ends. Errors match redlock.ErrInvalid.
func NewElector(c *redlock.Client, name string, opts ...ElectorOption) (*Elector, error) {
	access := bridge.Open(c)
	if access.Engine == nil {
		return nil, fmt.Errorf("schedule: NewElector: %w: the client is nil", redlock.ErrInvalid)
	}
	e := &Elector{access: access, name: name, lease: "ql:lead:" + name, ttl: access.TTL,
		guard: DefaultGuard, skips: newSkips(access.Logger), ended: make(chan struct{})}
	var faults []error
	for _, opt := range opts {
		if opt == nil {
			faults = append(faults, invalid("an ElectorOption is nil"))
			continue
		}
		opt(e)
	}
	if err := errors.Join(append(faults, e.check())...); err != nil {
		return nil, fmt.Errorf("schedule: NewElector: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	e.cancel = cancel
	go e.campaign(ctx)
	return e, nil
}

func (e *Elector) check() error {
	var faults []error
	fault := func(format string, args ...any) {
		faults = append(faults, invalid(format, args...))
	}
	if e.name == "" {
		fault("name is empty")
	}
	if len(e.lease) > redlock.MaxNameLen {
		fault("name of %d bytes, at most %d", len(e.name), redlock.MaxNameLen-len("ql:lead:"))
	}
	drift := quorum.Drift(e.ttl, e.access.DriftFactor)
	switch {
	case e.ttl > e.access.MaxTTL:
		fault("WithLeaseTTL(%v): above Config.MaxTTL, %v", e.ttl, e.access.MaxTTL)
	case e.ttl <= drift:
		fault("WithLeaseTTL(%v): no validity is left after the drift allowance of %v", e.ttl, drift)
	}
	if e.guard <= 0 {
		fault("WithGuard(%v): must be positive", e.guard)
	}
	return errors.Join(faults...)
}

// IsLeader returns nil if this replica leads, confirmed by a majority of the nodes during the call.
// Call it at every tick and only there, because every nil counts as a tick: for WithGuard after it
// no other leader runs one. To watch who leads, use Leader or WithOnChange.
//
// A standby gets its answer at once. A leader asks the nodes first, which blocks for at most
// NodeTimeout, or until ctx ends.
//
// Errors:
//
//   - redlock.ErrHeld: another replica leads, or led so shortly before that it may have run this
//     tick. The RoundError says who, and for how long.
//   - redlock.ErrNoQuorum: it could not be decided.
//   - redlock.ErrClosed: the Elector or its client is closed.
//
// gocron shows them to nobody. So those that may mean that nobody runs the tick also go to the
// client's Logger.
//
// This makes an Elector a gocron.Elector, but prefer AsLocker.
func (e *Elector) IsLeader(ctx context.Context) error { return e.mayRun(ctx, e.name) }

// errNear: no leader can know whether the one before has run a tick that is so near to its last.
var errNear = errors.New("a leader before this one may have run this tick")

// mayRun is IsLeader for a tick of a job; gocron does not name the job to an elector.
func (e *Elector) mayRun(ctx context.Context, job string) error {
	err := e.confirm(ctx)
	switch {
	case err == nil:
		e.skips.decided(time.Now())
	case errors.Is(err, errNear):
		e.skips.failed.add(job, time.Now(), err)
	case errors.Is(err, redlock.ErrNoQuorum) && !namesNodes(err):
		// The campaign has only begun, and another may lead.
	default:
		e.skips.add(job, time.Now(), err)
	}
	return err
}

// confirm asks the nodes whether this replica leads, if it may.
func (e *Elector) confirm(ctx context.Context) error {
	if ctx == nil {
		return fmt.Errorf("schedule: IsLeader: %w: the context is nil", redlock.ErrInvalid)
	}
	term, err := e.holds()
	if err != nil {
		return err
	}
	defer term.asked.Done()
	lock := term.lock
	reading := e.access.Clock.Now().Wall.Milliseconds()
	got := e.access.Engine.ConfirmLease(ctx, e.access.Hold(lock), reading, e.guard)
	switch {
	case errors.Is(got.Err, quorum.ErrStopped):
		got.Err = nil
		return e.no(redlock.ErrClosed, got)
	case got.Verdict == quorum.HoldKept && lock.Remaining() > 0:
		return nil
	case got.TooNear:
		return fmt.Errorf("%w (%w)", e.no(redlock.ErrHeld, got), errNear)
	case got.Tally.Rival >= e.access.Engine.Quorum():
		return e.no(redlock.ErrHeld, got)
	}
	return e.no(redlock.ErrNoQuorum, got)
}

// holds returns the term if this replica leads, as far as it knows without asking the nodes. The lease
// is then kept until asked.Done is called.
func (e *Elector) holds() (*term, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.closed:
		return nil, e.no(redlock.ErrClosed, quorum.Confirmation{})
	case e.term != nil && e.term.lock.Remaining() > 0:
		e.term.asked.Add(1)
		return e.term, nil
	}
	var last *redlock.RoundError
	switch known := errors.As(e.access.Waiting(e.lease), &last); {
	case known && errors.Is(last, redlock.ErrHeld):
		return nil, fmt.Errorf("schedule: %q is led by another: %w", e.name, last)
	case known && errors.Is(last, redlock.ErrNoQuorum):
		return nil, fmt.Errorf("schedule: %q: %w", e.name, last)
	}
	return nil, e.no(redlock.ErrNoQuorum, quorum.Confirmation{})
}

// no makes the error for an answer. If the client is closed, it says only that.
func (e *Elector) no(kind error, got quorum.Confirmation) error {
	select {
	case <-e.access.Done:
		kind, got.Err, got.Errs = redlock.ErrClosed, nil, nil
	default:
	}
	return fmt.Errorf("schedule: %q: %w", e.name,
		e.access.HoldError("lead", e.name, kind, got))
}

// Resign gives up the lead, if this replica has it. Another replica takes over within milliseconds;
// this one campaigns again after a second. It blocks until the lease is free, at most 3 x
// NodeTimeout, or until ctx ends.
func (e *Elector) Resign(ctx context.Context) error {
	if ctx == nil {
		return fmt.Errorf("schedule: Resign: %w: the context is nil", redlock.ErrInvalid)
	}
	e.mu.Lock()
	term := e.term
	e.mu.Unlock()
	if term == nil {
		return nil
	}
	done := make(chan error, 1)
	select {
	case term.resigns <- done:
	case <-term.over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close stops campaigning, and gives up the lead if this replica has it. It blocks until the lease
// is free, at most 3 x NodeTimeout. The client stays open. Closing again is harmless.
func (e *Elector) Close() error {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.cancel()
	<-e.ended
	e.skips.end()
	return nil
}

// AsLocker returns the Elector as a locker for gocron.WithDistributedLocker. Use it rather than
// gocron.WithDistributedElector: there gocron keeps an entry for every tick that a standby refuses
// and searches all of them at the next, so that a standby needs ever more memory and time. Refused
// by a locker, a tick costs nothing that stays.
func (e *Elector) AsLocker() gocron.Locker { return leaderLocker{e} }

// A leaderLocker is a locker that lets only the leader run jobs.
type leaderLocker struct{ elector *Elector }

// Lock is IsLeader.
func (l leaderLocker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	if err := l.elector.mayRun(ctx, job); err != nil {
		return nil, err
	}
	return nothing{}, nil
}

// nothing is the lock of a leaderLocker. There is nothing to unlock.
type nothing struct{}

func (nothing) Unlock(context.Context) error { return nil }
