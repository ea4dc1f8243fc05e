package schedule

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
)

// errSpacing means that an unbound Locker skipped a tick because of WithSpacing. It is logged once.
var errSpacing = errors.New("too soon after the start of the previous run, see WithSpacing")

// An unboundLocker implements Locker.Lock without Bind. It does not know the scheduled times, so it
// only takes the run lock, and holds it for at least spacing.
//
// If the run lock is held, another replica usually has the tick. But if the job's previous run
// holds it, no replica runs the tick. Only the replica that started that run can see the
// difference, so each replica remembers its last runs.
type unboundLocker struct {
	locker   *Locker
	spacing  time.Duration
	warnOnce sync.Once // for errSpacing

	mu       sync.Mutex         // guards the fields below
	lastRuns map[string]lastRun // by job name
	pruneAt  int                // size of lastRuns at which old entries are dropped
}

type lastRun struct {
	lock  *redlock.Lock
	began time.Time
}

// lock tries once to acquire the job's run lock.
func (u *unboundLocker) lock(ctx context.Context, job string) (gocron.Lock, error) {
	l := u.locker
	lock, err := claim.TryLock(ctx, l.access, keyspace.RunLock+job, redlock.WithMinHold(u.spacing))
	if err == nil {
		u.addRun(job, lock)
		return lock, nil
	}
	tickErr := &claim.Error{Kind: ErrTickUndecided, Job: job, At: l.now(), Cause: err}
	if errors.Is(err, redlock.ErrHeld) {
		tickErr.Kind = ErrTickTaken
		switch running, tooSoon := u.blockedByLastRun(job, err); {
		case running:
			tickErr.Kind, tickErr.Detail = ErrTickOverlap, claim.OverlapDetail
		case tooSoon:
			tickErr.Kind, tickErr.Cause = ErrTickOverlap, fmt.Errorf("%w: %w", errSpacing, err)
			u.warnOnce.Do(func() {
				l.access.Logger.Warn("schedule: ticks skipped because the job's interval is shorter"+
					" than WithSpacing; call Locker.Bind or shorten WithSpacing",
					"job", job, "spacing", u.spacing)
			})
		}
	}
	return nil, tickErr
}

// addRun records that this replica has started a run of the job.
func (u *unboundLocker) addRun(job string, lock *redlock.Lock) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.lastRuns) >= u.pruneAt {
		maps.DeleteFunc(u.lastRuns, func(_ string, last lastRun) bool {
			return last.lock.Remaining() <= 0 && time.Since(last.began) > 2*u.spacing
		})
		u.pruneAt = max(2*len(u.lastRuns), 64)
	}
	if u.lastRuns == nil {
		u.lastRuns = make(map[string]lastRun)
	}
	u.lastRuns[job] = lastRun{lock, time.Now()}
}

// blockedByLastRun reports whether this replica's last run of the job caused lockErr, either
// because it is still running or because it started less than spacing ago.
func (u *unboundLocker) blockedByLastRun(job string, lockErr error) (running, tooSoon bool) {
	u.mu.Lock()
	last, ok := u.lastRuns[job]
	u.mu.Unlock()
	if !ok {
		return false, false
	}
	if last.lock.Remaining() > 0 {
		return true, false
	}
	// The lock of another replica's run would expire later. The extra quarter allows for latency.
	var round *redlock.RoundError
	return false, errors.As(lockErr, &round) &&
		time.Since(last.began)+round.Remaining <= u.spacing*5/4
}
