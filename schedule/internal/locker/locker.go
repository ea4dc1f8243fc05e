package locker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/ticklog"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// A Locker is the gocron.Locker of a scheduler that the user has created. Package schedule
// documents its methods.
type Locker struct {
	claims  *Claims
	unbound unboundLocker // handles Lock before Bind
	binding binding       // the jobs of the scheduler, after Bind
}

// New returns a Locker that is not bound. spacing is that of WithSpacing.
func New(config *Config, spacing time.Duration) *Locker {
	claims := newClaims(config, ticklog.NewForLocker(config.Access.Logger))
	return &Locker{claims: claims,
		unbound: unboundLocker{access: config.Access, now: config.Now, spacing: spacing},
		binding: binding{access: config.Access, grace: config.Grace, history: config.History,
			newClaimer: claims.newClaimer}}
}

// Bind lets the Locker find the scheduled time of each tick in s.
func (l *Locker) Bind(s gocron.Scheduler) error {
	if s == nil {
		return fmt.Errorf("schedule: Bind: %w", validate.Errorf("the scheduler is nil"))
	}
	long, err := l.binding.bind(s, s.Jobs())
	if err != nil {
		return fmt.Errorf("schedule: Bind: %w", err)
	}
	l.binding.warnOfLongIntervals(long)
	l.claims.tracker.start(&l.binding)
	return nil
}

// Lock implements gocron.Locker.
func (l *Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	lock, err := l.lock(ctx, job)
	l.logClaim(job, err)
	return lock, err
}

func (l *Locker) lock(ctx context.Context, job string) (gocron.Lock, error) {
	if ctx == nil {
		return nil, fmt.Errorf("schedule: Lock: %w", validate.Errorf("the context is nil"))
	}
	if err := validate.JobName(job); err != nil {
		return nil, fmt.Errorf("schedule: Lock: %w", err)
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("schedule: Lock %q: %w", job, err)
	}
	if !l.binding.isBound() {
		return l.unbound.lock(ctx, job)
	}
	j, times, err := l.binding.findDue(ctx, job, l.claims.config.Now)
	if err != nil {
		return nil, fmt.Errorf("schedule: Lock %q: %w", job, err)
	}
	if times.Due.IsZero() {
		return nil, fmt.Errorf("schedule: Lock %q: %w", job, errNoTickDue)
	}
	g, err := l.claims.claimDue(ctx, j, l.claims.tracker.track(j, times), j.dueTick(times))
	if err != nil {
		return nil, err
	}
	return l.startRun(ctx, j, g), nil
}

var errNoTickDue = validate.Errorf("no tick is due: the run waited in a queue, or the clock was" +
	" set back: remove gocron.LimitModeWait. If the program calls Bind and RunNow, use" +
	" Locker.NewScheduler instead of Bind")

// logClaim logs the result of a claim for a tick.
func (l *Locker) logClaim(job string, err error) {
	if err == nil || errors.Is(err, claim.ErrTickTaken) {
		l.claims.tickLog.Decided(l.claims.config.Now())
	}
	if l.claims.config.Access.AwaitsNewNodes(err) {
		l.claims.tickLog.BeforeStart(job, l.claims.config.Now(), err)
	} else if err != nil && !errors.Is(err, errSpacing) {
		l.claims.tickLog.NotRun(job, l.claims.config.Now(), err)
	}
}

// startRun returns the lock for a run that gocron is about to start with ctx.
func (l *Locker) startRun(ctx context.Context, j Job, g *claim.Grant) gocron.Lock {
	job := j.claimer.Job
	if ctx.Err() != nil {
		// The task may do its work or not. Without a result, a scan reports the tick as lost.
		l.claims.tickLog.StartsCanceled(job, g.At)
		return g.Lock
	}
	began := l.claims.config.Now()
	return &recordingLock{Lock: g.Lock, recordEnd: func() (await func()) {
		settle := l.claims.tickLog.SendingResult(job, g.At, "ended")
		g.RecordResult(script.OutcomeEnd, began, l.claims.config.Now().Sub(began), nil)
		return func() { settle(g.AwaitResult()) }
	}}
}

// A recordingLock is the run lock that a bound Locker returns. gocron unlocks it when the run has
// ended, but does not say whether the run succeeded. The Locker sees neither the task nor its
// context, so it cannot take the steps of a runs.Task.
type recordingLock struct {
	*redlock.Lock
	once      sync.Once
	recordEnd func() (await func())
}

// Unlock implements gocron.Lock. It records the end of the run, and releases the run lock.
func (l *recordingLock) Unlock(ctx context.Context) error {
	await := func() {}
	l.once.Do(func() { await = l.recordEnd() })
	defer await() // the result shares its round trip with the release
	return l.Lock.Unlock(ctx)
}
