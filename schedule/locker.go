package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// DefaultSpacing is the default of WithSpacing.
const DefaultSpacing = 500 * time.Millisecond

// A Locker is a distributed locker for a gocron scheduler of your own:
//
//	l, err := schedule.NewLocker(client)
//	s, err := gocron.NewScheduler(gocron.WithDistributedLocker(l), gocron.WithLocation(time.UTC))
//	err = l.Bind(s)
//
// After Bind it knows the scheduled instant of each tick, and every tick runs on at most one
// replica, whatever the clocks say. Without Bind it is weaker: at most one run of a job at a time,
// and none within WithSpacing of the last start. A replica whose clock is off by more than that
// runs the tick again.
//
// Either way a run holds a lock until it ends, and ticks of the same job are skipped meanwhile. If
// that lock is lost, gocron's task does not learn of it; with the Scheduler of this package it
// does.
//
// All replicas need the same instants, or each runs its own. DurationJobs are safe: each interval
// counted from the epoch is one tick, whenever a replica was started. But restarts of the nodes cost
// long ones a run, see Bind. These are not safe. A Locker cannot see all of them; the Scheduler does
// not allow them:
//
//   - gocron's default location, which is the zone of the machine. Set gocron.WithLocation.
//   - WithStartImmediately, WithStartAtGrace, and intervals from completion.
//   - Every second day, week or month, unless all replicas have the same WithStartAt.
//
// WithLimitedRuns counts the runs of each replica by itself. A job may be updated at any time, but
// has to keep its name. gocron's RunNow has no instant, so nothing runs, and a warning says so;
// RunNow of the Scheduler works.
//
// A bound Locker puts on record who ran each tick and until when, see ReadHistory. A tick that nobody
// ran, or whose runner died, is told once, on one replica: in the client's log, or see WithMissed. That
// goes on until the scheduler is shut down or the client is closed. Unlike the Scheduler, a Locker
//
//   - cannot start a run, so it neither catches up nor makes another attempt;
//   - does not learn whether a run has failed;
//   - tells a tick of a DurationJob only when its interval is over, and names it by the start of that;
//   - tells what was due while no replica was there only if the nodes remember the end of an earlier
//     run, and not for one-time jobs or those that run every second day, week or month;
//   - tells nothing of a job that was removed, or whose instants are not those of its schedule, as with
//     WithCronImplementation;
//   - cannot see why gocron left an instant out. After StopJobs, a limit, singleton mode or a policy for
//     daylight saving time, such a tick is told as missed, at the latest after the job's next one.
//
// The methods of a Locker may be called concurrently.
type Locker struct {
	access  bridge.Access
	grace   time.Duration
	spacing time.Duration
	turns   *window.Window // of claims
	skips   *skips
	lookout *lookout

	last     lastRuns  // while it is not bound
	warnOnce sync.Once // of ticks that come too soon for WithSpacing

	mu        sync.Mutex // guards below
	scheduler gocron.Scheduler
	jobs      map[string]*boundJob
	learned   time.Time
	shutDown  bool          // the scheduler
	learning  chan struct{} // closed when what is under way is done; nil: nothing is
}

// WithMissed sets a function that a bound Locker calls for ticks that nobody ran, or whose runs have no
// end. It is called like Observer.Missed, but nobody waits for it: a call can come just after the
// scheduler's Shutdown. Default, and with nil: a warning in the client's log.
func WithMissed(missed func(TickEvent)) LockerOption {
	return lockerOption(func(o *lockerOptions) { o.missed = missed })
}

// NewLocker makes a Locker. It does not block. All faults of the options are reported in one error
// that matches redlock.ErrInvalid.
func NewLocker(c *redlock.Client, opts ...LockerOption) (*Locker, error) {
	access := bridge.Open(c)
	if access.Engine == nil {
		return nil, fmt.Errorf("schedule: NewLocker: %w", invalid("the client is nil"))
	}
	o := lockerOptions{spacing: min(DefaultSpacing, access.TTL)}
	for _, opt := range opts {
		if opt == nil {
			o.faults = append(o.faults, invalid("a LockerOption is nil"))
			continue
		}
		opt.applyLocker(&o)
	}
	if o.spacing > access.TTL {
		o.faults = append(o.faults, invalid("WithSpacing(%v): above the client's TTL, %v",
			o.spacing, access.TTL))
	}
	if err := errors.Join(o.faults...); err != nil {
		return nil, fmt.Errorf("schedule: NewLocker: %w", err)
	}
	l := &Locker{access: access, grace: o.grace, spacing: o.spacing, last: lastRuns{spacing: o.spacing},
		turns: newTurns(access.NodeTimeout), skips: newSkips(access.Logger)}
	l.lookout = newLookout(l, o.missed)
	return l, nil
}

// Lock is called by gocron for each tick. It blocks until the tick is decided. That takes a few
// round trips; if another replica died while it claimed the tick, until that claim ends. It gives
// up when Grace is over, when the job's next instant is near, or when ctx ends.
//
// Errors:
//
//   - ErrTickTaken, or one of the errors listed with it.
//   - redlock.ErrInvalid: the job has no name, shares it with another, or has an interval that is
//     random or too short.
//   - redlock.ErrInvalid, too: no instant of the job is due. It was started by RunNow, waited in
//     one of gocron's queues for too long, or the clock was set back.
//   - redlock.ErrClosed, or the error of ctx.
//
// gocron shows these to gocron.AfterLockError only. So all but those that say another replica has the
// tick also go to the client's Logger.
func (l *Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	lock, err := l.lock(ctx, job)
	if err == nil || errors.Is(err, ErrTickTaken) {
		l.skips.decided(l.now())
	}
	if err != nil && !errors.Is(err, errSpacing) {
		l.skips.add(job, l.now(), err)
	}
	return lock, err
}

func (l *Locker) lock(ctx context.Context, job string) (gocron.Lock, error) {
	if ctx == nil {
		return nil, fmt.Errorf("schedule: Lock: %w", invalid("the context is nil"))
	}
	if err := checkJobName(job); err != nil {
		return nil, fmt.Errorf("schedule: Lock: %w", err)
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("schedule: Lock %q: %w", job, err)
	}
	l.mu.Lock()
	bound := l.scheduler != nil
	l.mu.Unlock()
	if !bound {
		return l.lockUnbound(ctx, job)
	}
	b, d, err := l.due(ctx, job)
	if err != nil {
		return nil, fmt.Errorf("schedule: Lock %q: %w", job, err)
	}
	g, err := b.claimer.claim(ctx, d)
	l.lookout.claimed(job, d, err)
	if err != nil {
		return nil, err
	}
	return l.tell(g), nil
}

// tell returns the lock of a run in a form that puts the end of the run on record.
func (l *Locker) tell(g *grant) gocron.Lock {
	began := l.now()
	return &told{Lock: g.lock, end: func() {
		g.ended(script.OutcomeEnd, began, l.now().Sub(began), nil)
	}}
}

// errSpacing is why an unbound Locker leaves a tick to nobody. It is warned of once.
var errSpacing = errors.New("too soon after the start of the run before, see WithSpacing")

// lockUnbound is for a job whose instants are not known.
func (l *Locker) lockUnbound(ctx context.Context, job string) (gocron.Lock, error) {
	got, err := l.access.Lock(ctx, bridge.RunLock+job, false, redlock.WithMinHold(l.spacing))
	if err == nil {
		lock := got.(*redlock.Lock)
		l.last.add(job, lock)
		return lock, nil
	}
	refused := &tickError{kind: ErrTickUndecided, job: job, at: l.now(), cause: err}
	if errors.Is(err, redlock.ErrHeld) {
		refused.kind = ErrTickTaken
		switch underWay, tooSoon := l.last.refuses(job, err); {
		case underWay:
			refused.kind, refused.why = ErrTickOverlap, "the run before is still under way"
		case tooSoon:
			refused.kind, refused.cause = ErrTickOverlap, fmt.Errorf("%w: %w", errSpacing, err)
			l.warnOnce.Do(func() {
				l.access.Logger.Warn("schedule: ticks come sooner than WithSpacing lets an unbound"+
					" Locker run them: Bind it to its scheduler, or set a shorter WithSpacing",
					"job", job, "spacing", l.spacing)
			})
		}
	}
	return nil, refused
}

// now is the clock that the user's scheduler goes by: this machine's.
func (l *Locker) now() time.Time { return l.access.Clock.Now().Time() }

// due finds the tick that a call of Lock is for.
func (l *Locker) due(ctx context.Context, name string) (snapshot, due, error) {
	for again := false; ; again = true {
		b, err := l.lookUp(ctx, name, again)
		if err != nil {
			return snapshot{}, due{}, err
		}
		f, err := b.find(ctx, l.now)
		switch {
		case errors.Is(err, gocron.ErrJobNotFound) && !again:
			continue // it was removed, and perhaps added anew
		case err != nil:
			return snapshot{}, due{}, err
		case f.Due.IsZero():
			return snapshot{}, due{}, invalid("no instant is due: a run by RunNow, or one that waited" +
				" in a queue, or the clock was set back")
		}
		l.lookout.expect(b, f)
		d := newDue(f.Due, f.Next, l.grace)
		if b.interval > 0 {
			d = d.inInterval(b.interval)
		}
		d.record = l.recordOf(name, d, spec.Describe(b.shown, f.Due.Location()))
		return b, d, nil
	}
}

// recordOf makes the record of a job from one of its ticks.
func (l *Locker) recordOf(name string, d due, words string) *record {
	return newRecord(l.access, name, ticksToKeep(defaultHistory, d.next.Sub(d.own)), d.grace, words)
}
