package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/ticklog"
)

// IsLeader returns nil if this replica is the leader, as confirmed by a majority of the nodes
// during the call. Call it at every tick and nowhere else. Every nil result counts as a tick, and
// keeps any other leader from running one for WithGuard. To watch the election, use Leader or
// WithOnChange.
//
// On a standby, IsLeader returns at once. The leader asks the nodes first. If they do not answer in
// time, it asks again while its lease is valid, for about 10 s at most, or until ctx ends. With
// WithTakeover, both can wait up to its limit. Just after NewElector, IsLeader first waits for the
// result of the election, for at most NodeTimeout + 2 s.
//
// A leader that has just lost its lease also waits for a silent node, if that node's answer decides
// between ErrHeld and ErrNoQuorum.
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
// This method implements gocron.Elector.
func (e *Elector) IsLeader(ctx context.Context) error { return e.mayRun(ctx, "") }

// errWithinGuard means that a tick is not more than WithGuard after the previous leader's last.
var errWithinGuard = errors.New("the previous leader may have run this tick; if this recurs," +
	" compare the replicas' clocks")

// mayRun implements IsLeader, and logs failures under the given job name, if there is one.
func (e *Elector) mayRun(ctx context.Context, job string) error {
	if ctx == nil {
		return fmt.Errorf("schedule: IsLeader: %w", invalid("the context is nil"))
	}
	asked := e.access.Clock.Now()
	e.idle.noteCall(ctx, asked.Wall)
	e.first.wait(ctx)
	if e.waits != nil && job == "" { // see AsLocker
		return e.waits.mayRun(ctx, asked)
	}
	err := e.confirm(ctx, nil, asked.Time())
	e.logAnswer(job, asked, err)
	return err
}

// logAnswer logs the answer to a call if it may mean that no replica runs the tick.
func (e *Elector) logAnswer(job string, asked clock.Reading, err error) {
	switch {
	case err == nil:
		e.tickLog.Decided(time.Now())
	case errors.Is(err, errWithinGuard):
		e.tickLog.Failed(job, time.Now(), err)
	case errors.Is(err, redlock.ErrNoQuorum) && !ticklog.NamesNodes(err):
		// The campaign has only just started, and another replica may be the leader.
	case errors.Is(err, redlock.ErrNoQuorum) && asked.Wall < e.first.electedBy():
		// A first start is no outage, and the client has logged when jobs begin.
	case errors.Is(err, redlock.ErrHeld): // another leader ends a series of failures too
		e.tickLog.Decided(time.Now())
		fallthrough
	default:
		e.tickLog.NotRun(job, time.Now(), err)
	}
}

// confirm returns nil if this replica holds the lease and a majority of the nodes confirms that.
// asked is when gocron asked. If only is not nil, the lease must be that of this term.
func (e *Elector) confirm(ctx context.Context, only *term, asked time.Time) error {
	term, err := e.beginCheck()
	if err != nil {
		return err
	}
	defer term.checks.Done()
	if only != nil && term != only {
		return e.newError(redlock.ErrNoQuorum, quorum.Confirmation{})
	}
	lock := term.lock
	got := e.access.ConfirmTick(ctx, term.ctx, lock, asked, e.guard)
	switch {
	case errors.Is(got.Err, quorum.ErrStopped):
		got.Err = nil
		return e.newError(redlock.ErrClosed, got)
	case got.Verdict == vote.HoldKept && lock.Remaining() > 0:
		term.used.Store(true)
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
	return nil, e.standbyError()
}

// standbyError returns why this replica is not the leader, from the campaign's last answer.
func (e *Elector) standbyError() error {
	var last *redlock.RoundError
	switch known := errors.As(e.access.Waiting(e.lease), &last); {
	case known && errors.Is(last, redlock.ErrHeld):
		return fmt.Errorf("schedule: %q has another leader: %w", e.name, last)
	case known && errors.Is(last, redlock.ErrNoQuorum):
		return fmt.Errorf("schedule: %q: %w", e.name, last)
	}
	return e.newError(redlock.ErrNoQuorum, quorum.Confirmation{})
}

// AsLocker returns the Elector as a locker for gocron.WithDistributedLocker. It decides as IsLeader
// does, and the log then names the job of a tick that did not run.
//
// The locker ignores WithTakeover. A job can bypass a locker, and a tick that was queued behind
// such a job would look new and run twice.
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
