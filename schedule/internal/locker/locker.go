package locker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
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
func New(config Config, spacing time.Duration) *Locker {
	claims := NewClaims(config)
	return &Locker{claims: claims,
		unbound: unboundLocker{access: config.Access, now: config.Now, spacing: spacing},
		binding: binding{access: config.Access, newClaimer: claims.newClaimer}}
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
	l.claims.Start(&l.binding)
	return nil
}

// Lock implements gocron.Locker.
func (l *Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	lock, err := l.lock(ctx, job)
	l.claims.LogClaim(job, err)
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
	return l.claims.LockTick(ctx, j, times)
}

// A recordingLock is the run lock that a bound Locker returns. gocron unlocks it when the run has
// ended, but does not say whether the run succeeded.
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
