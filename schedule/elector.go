package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/ticklog"
)

// DefaultGuard is the default of WithGuard.
const DefaultGuard = 500 * time.Millisecond

const (
	// resignDelay is how long an Elector that has resigned leaves the lease to the other replicas.
	resignDelay = time.Second
	// campaignRetryDelay is the delay after an error while acquiring the lease. Lock itself waits
	// for nodes that are down, so this covers only other errors.
	campaignRetryDelay = time.Second
)

// An Elector elects one replica as the leader, which then runs all jobs. Pass AsLocker to gocron.
// The Elector campaigns in the background from the moment it is created, so that there is a leader
// before the first tick. It campaigns again whenever it loses the lease. Its methods may be called
// concurrently.
//
// At each tick, at most one replica is the leader, provided that the replicas' clocks agree within
// WithGuard. Otherwise a tick near a change of leader may run twice or not at all. A Scheduler does
// not have this limit, because it records each tick.
//
// gocron counts the intervals of a DurationJob from the start of each replica. After a change of
// leader, the next run of such a job can therefore be up to an interval late, or come as soon as
// WithGuard after the last run. Crontabs and times of day in one location are the same on all
// replicas.
//
// A tick does not run if it is due while there is no leader. That lasts for two round trips after
// Resign or Close, and until the lease expires after a leader dies. A new leader also skips any
// tick within WithGuard of the previous leader's last tick, of any job. A Scheduler would run all
// of these ticks.
type Elector struct {
	access    bridge.Access
	name      string // of the election
	lease     string // name of the lease lock
	ttl       time.Duration
	guard     time.Duration
	onChange  func(leading bool)
	callbacks notify.Queue
	tickLog   *ticklog.Log

	cancel  context.CancelFunc
	stopped chan struct{} // closed when campaign has returned

	mu     sync.Mutex // guards the fields below
	term   *term      // nil unless this replica is the leader
	closed bool
}

// A term is one period of leadership.
type term struct {
	lock   *redlock.Lock
	checks sync.WaitGroup  // calls of IsLeader in progress; the lease is kept until they return
	resign chan chan error // requests from Resign
	over   chan struct{}   // closed when the term has ended
}

// An ElectorOption configures an Elector.
type ElectorOption func(*Elector)

// WithLeaseTTL sets the TTL of the lease, which is how long there is no leader after a leader dies.
// The default is the client's TTL, and the maximum is its MaxTTL.
func WithLeaseTTL(ttl time.Duration) ElectorOption {
	return func(e *Elector) { e.ttl = ttl }
}

// WithGuard sets how long after a leader's last tick the next leader runs none. The default is
// 500 ms. The value must be more than the clock skew between replicas plus the delay of timers. It
// must be less than the shortest time between any two ticks, including ticks of different jobs.
func WithGuard(d time.Duration) ElectorOption {
	return func(e *Elector) { e.guard = d }
}

// WithOnChange sets a function that is called with true when this replica becomes the leader, and
// with false when it stops being the leader. Calls are sequential, and nothing waits for them.
// IsLeader already returns the new answer by then.
func WithOnChange(f func(leading bool)) ElectorOption {
	return func(e *Elector) { e.onChange = f }
}

// NewElector returns an Elector that starts to campaign in the named election. It does not block.
// Close the Elector when the replica stops. Errors match redlock.ErrInvalid.
func NewElector(c *redlock.Client, name string, opts ...ElectorOption) (*Elector, error) {
	access := bridge.Open(c)
	if access.Engine == nil {
		return nil, fmt.Errorf("schedule: NewElector: %w", invalid("the client is nil"))
	}
	e := &Elector{access: access, name: name, lease: keyspace.Lease + name, ttl: access.TTL,
		guard: DefaultGuard, tickLog: ticklog.New(access.Logger), stopped: make(chan struct{})}
	var errs []error
	for _, opt := range opts {
		if opt == nil {
			errs = append(errs, invalid("an ElectorOption is nil"))
			continue
		}
		opt(e)
	}
	if err := errors.Join(append(errs, e.validate())...); err != nil {
		return nil, fmt.Errorf("schedule: NewElector: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	e.cancel = cancel
	go e.campaign(ctx)
	return e, nil
}

func (e *Elector) validate() error {
	var errs []error
	reject := func(format string, args ...any) { errs = append(errs, invalid(format, args...)) }
	if e.name == "" {
		reject("name is empty")
	}
	if limit := redlock.MaxNameLen - len(keyspace.Lease); len(e.name) > limit {
		reject("the name has %d bytes; the limit is %d", len(e.name), limit)
	}
	drift := vote.Drift(e.ttl, e.access.DriftFactor)
	switch {
	case e.ttl > e.access.MaxTTL:
		reject("WithLeaseTTL(%v): above Config.MaxTTL, %v", e.ttl, e.access.MaxTTL)
	case e.ttl <= drift:
		reject("WithLeaseTTL(%v): no validity is left after the drift allowance of %v", e.ttl, drift)
	}
	if e.guard <= 0 {
		reject("WithGuard(%v): must be positive", e.guard)
	}
	return errors.Join(errs...)
}

// campaign waits for the lease, holds it, and starts over when the term ends. It returns when ctx
// ends or the client is closed. Only its goroutine writes e.term.
func (e *Elector) campaign(ctx context.Context) {
	defer close(e.stopped)
	for {
		lock, err := claim.Lock(ctx, e.access, e.lease, redlock.WithTTL(e.ttl))
		switch {
		case ctx.Err() != nil || errors.Is(err, redlock.ErrClosed):
			if err == nil {
				_ = lock.Unlock(ctx)
			}
			return
		case err != nil:
			e.access.Logger.Warn("schedule: leader election failed; retrying",
				"name", e.name, "error", err)
			if !e.sleep(ctx, campaignRetryDelay) {
				return
			}
			continue
		}
		again, delay := e.lead(ctx, lock)
		if !again || !e.sleep(ctx, delay) {
			return
		}
	}
}

// lead holds the lease until it is lost or released. It returns whether to campaign again, and
// after what delay.
func (e *Elector) lead(ctx context.Context, lock *redlock.Lock) (again bool, delay time.Duration) {
	t := &term{lock: lock, resign: make(chan chan error), over: make(chan struct{})}
	defer close(t.over)
	e.setTerm(t)
	select {
	case <-lock.Context().Done():
		e.setTerm(nil)
		return !errors.Is(context.Cause(lock.Context()), redlock.ErrClosed), 0
	case done := <-t.resign:
		e.setTerm(nil)
		t.checks.Wait()
		done <- lock.Unlock(ctx)
		return true, resignDelay
	case <-ctx.Done():
		e.setTerm(nil)
		t.checks.Wait()
		if err := lock.Unlock(ctx); errors.Is(err, redlock.ErrNoQuorum) {
			e.access.Logger.Warn("schedule: lease release not confirmed; retrying in the background",
				"name", e.name, "error", err)
		}
		return false, 0
	}
}

// setTerm changes the answer of IsLeader, and then queues the call for WithOnChange.
func (e *Elector) setTerm(t *term) {
	e.mu.Lock()
	e.term = t
	e.mu.Unlock()
	if e.onChange != nil {
		e.callbacks.Add(func() { e.onChange(t != nil) })
	}
}

// sleep waits for d. It returns false if ctx ends or the client is closed first.
func (e *Elector) sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(clock.TimerDelay(d))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
	case <-e.access.Done:
	}
	return false
}

// IsLeader returns nil if this replica is the leader, as confirmed by a majority of the nodes
// during the call. Call it at every tick and nowhere else. Every nil result counts as a tick, and
// keeps any other leader from running one for WithGuard. To watch the election, use Leader or
// WithOnChange.
//
// On a standby, IsLeader returns at once. The leader asks the nodes first, which blocks for at most
// NodeTimeout, or until ctx ends.
//
// The error matches one of the following:
//
//   - redlock.ErrHeld: another replica is the leader, or was so recently that it may have run this
//     tick. The RoundError names that replica and the remaining time.
//   - redlock.ErrNoQuorum: the nodes could not decide.
//   - redlock.ErrClosed: the Elector or its client is closed.
//
// gocron discards these errors. IsLeader therefore logs an error to the client's Logger if it may
// mean that no replica runs the tick.
//
// This method implements gocron.Elector, but prefer AsLocker.
func (e *Elector) IsLeader(ctx context.Context) error { return e.mayRun(ctx, e.name) }

// errWithinGuard means that a tick is within WithGuard of the previous leader's last tick.
var errWithinGuard = errors.New("the previous leader may have run this tick")

// mayRun implements IsLeader, and logs failures under the given job name.
func (e *Elector) mayRun(ctx context.Context, job string) error {
	err := e.confirm(ctx)
	switch {
	case err == nil:
		e.tickLog.Decided(time.Now())
	case errors.Is(err, errWithinGuard):
		e.tickLog.Failed(job, time.Now(), err)
	case errors.Is(err, redlock.ErrNoQuorum) && !ticklog.NamesNodes(err):
		// The campaign has only just started, and another replica may be the leader.
	default:
		e.tickLog.NotRun(job, time.Now(), err)
	}
	return err
}

// confirm returns nil if this replica holds the lease and a majority of the nodes confirms that.
func (e *Elector) confirm(ctx context.Context) error {
	if ctx == nil {
		return fmt.Errorf("schedule: IsLeader: %w", invalid("the context is nil"))
	}
	term, err := e.beginCheck()
	if err != nil {
		return err
	}
	defer term.checks.Done()
	lock := term.lock
	now := e.access.Clock.Now().Wall.Milliseconds()
	got := e.access.Engine.ConfirmLease(ctx, e.access.Hold(lock), now, e.guard)
	switch {
	case errors.Is(got.Err, quorum.ErrStopped):
		got.Err = nil
		return e.newError(redlock.ErrClosed, got)
	case got.Verdict == vote.HoldKept && lock.Remaining() > 0:
		return nil
	case got.TooNear:
		return fmt.Errorf("%w (%w)", e.newError(redlock.ErrHeld, got), errWithinGuard)
	case got.Tally.Rival >= e.access.Engine.Quorum():
		return e.newError(redlock.ErrHeld, got)
	}
	return e.newError(redlock.ErrNoQuorum, got)
}

// beginCheck returns the current term, or an error if this replica already knows that it is not the
// leader. The lease is not released until the caller calls term.checks.Done.
func (e *Elector) beginCheck() (*term, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.closed:
		return nil, e.newError(redlock.ErrClosed, quorum.Confirmation{})
	case e.term != nil && e.term.lock.Remaining() > 0:
		e.term.checks.Add(1)
		return e.term, nil
	}
	var last *redlock.RoundError
	switch known := errors.As(e.access.Waiting(e.lease), &last); {
	case known && errors.Is(last, redlock.ErrHeld):
		return nil, fmt.Errorf("schedule: %q has another leader: %w", e.name, last)
	case known && errors.Is(last, redlock.ErrNoQuorum):
		return nil, fmt.Errorf("schedule: %q: %w", e.name, last)
	}
	return nil, e.newError(redlock.ErrNoQuorum, quorum.Confirmation{})
}

// newError returns an error of the given kind. If the client is closed, the error says only that.
func (e *Elector) newError(kind error, got quorum.Confirmation) error {
	select {
	case <-e.access.Done:
		kind, got.Err, got.Errs = redlock.ErrClosed, nil, nil
	default:
	}
	f := bridge.Failure{Kind: kind, Votes: got.Tally.Ours, Errs: got.Errs, Err: got.Err,
		Holder: got.Holder, Remaining: got.Remaining}
	if kind == redlock.ErrNoQuorum && f.Err == nil && f.Votes >= e.access.Engine.Quorum() {
		f.Detail = "the lease had already expired"
	}
	return fmt.Errorf("schedule: %q: %w", e.name, e.access.Error("lead", e.name, f))
}

// A Leader describes the current leader.
type Leader struct {
	Identity  string
	Self      bool          // this Elector is the leader
	Remaining time.Duration // until the lease expires, unless it is renewed
	Token     uint64        // fencing token of the lease
}

// Leader asks the nodes for the current leader. It blocks until all nodes have answered, for at
// most NodeTimeout, or until ctx ends. The error matches redlock.ErrNotHeld if there is no leader,
// redlock.ErrNoQuorum if too few nodes answer, or redlock.ErrClosed if the client is closed.
func (e *Elector) Leader(ctx context.Context) (Leader, error) {
	if ctx == nil {
		return Leader{}, fmt.Errorf("schedule: Leader: %w", invalid("the context is nil"))
	}
	seen, err := e.access.Engine.Inspect(ctx, e.lease)
	if errors.Is(err, quorum.ErrStopped) {
		return Leader{}, e.newError(redlock.ErrClosed, quorum.Confirmation{})
	}
	if err != nil {
		return Leader{}, e.newError(redlock.ErrNoQuorum, quorum.Confirmation{Err: err})
	}
	holder, votes, remaining := quorum.Strongest(seen)
	// A leader with the previous list of nodes may be a majority only with the joining nodes.
	if votes+e.access.Engine.Joining().Len() < e.access.Engine.Quorum() {
		return Leader{}, e.noLeaderError(seen)
	}
	leader := Leader{Identity: vote.Identity(holder), Remaining: remaining}
	for _, s := range seen {
		if s.Holder == holder {
			leader.Token = max(leader.Token, s.Register)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	leader.Self = e.term != nil && e.access.Hold(e.term.lock).Token() == holder
	return leader, nil
}

// noLeaderError returns the error of Leader when no majority agrees on a leader.
func (e *Elector) noLeaderError(seen []quorum.Inspection) error {
	var got quorum.Confirmation
	for i, s := range seen {
		if s.Err != nil {
			got.Errs = append(got.Errs, quorum.NodeErr{Node: i, Err: s.Err})
		}
	}
	if len(seen)-len(got.Errs) < e.access.Engine.Quorum() {
		return e.newError(redlock.ErrNoQuorum, got)
	}
	return e.newError(redlock.ErrNotHeld, got)
}

// Resign releases the lease, if this replica holds it. Another replica takes over within
// milliseconds, and this one campaigns again after a second. Resign blocks until the lease is
// released, for at most 3 x NodeTimeout, or until ctx ends.
func (e *Elector) Resign(ctx context.Context) error {
	if ctx == nil {
		return fmt.Errorf("schedule: Resign: %w", invalid("the context is nil"))
	}
	e.mu.Lock()
	term := e.term
	e.mu.Unlock()
	if term == nil {
		return nil
	}
	done := make(chan error, 1)
	select {
	case term.resign <- done:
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

// Close stops campaigning, and releases the lease if this replica holds it. It blocks until the
// lease is released, for at most 3 x NodeTimeout. The client stays open. Close is idempotent.
func (e *Elector) Close() error {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.cancel()
	<-e.stopped
	e.tickLog.Flush()
	return nil
}

// AsLocker returns the Elector as a locker for gocron.WithDistributedLocker. Prefer it to
// gocron.WithDistributedElector. With an elector, gocron keeps an entry for every tick that a
// standby refuses and searches them all at each tick, so a standby's memory and CPU use keep
// growing. A tick that a locker refuses leaves nothing behind.
func (e *Elector) AsLocker() gocron.Locker { return leaderLocker{e} }

// A leaderLocker is a gocron.Locker that lets only the leader run jobs.
type leaderLocker struct{ elector *Elector }

// Lock succeeds if IsLeader would.
func (l leaderLocker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	if err := l.elector.mayRun(ctx, job); err != nil {
		return nil, err
	}
	return noopLock{}, nil
}

// A noopLock is the gocron.Lock of a leaderLocker, which has nothing to release.
type noopLock struct{}

func (noopLock) Unlock(context.Context) error { return nil }
