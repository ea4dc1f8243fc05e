package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A job is one job of a Scheduler. To gocron it is the job's locker and its task; to the user it is
// a gocron.Job.
//
// gocron calls Lock, then the task, and then Unlock of what Lock returned, all on one goroutine.
// Lock leaves its grant where the task finds it. There is room for only one, so that of several
// runs at once each takes its own.
type job struct {
	gocron.Job // set before ready is closed

	scheduler *Scheduler
	name      string
	run       func(context.Context, Tick) error
	grace     time.Duration
	startAt   time.Time // no ticks before
	stopAt    time.Time // no instants from then on; zero: it goes on
	added     clock.Reading
	owedSince time.Time     // ticks since then count even if the nodes do not know the job; zero: none
	interval  time.Duration // the shortest between its next ticks; 0: unknown
	plan      spec.Spec
	claimer   *claimer
	record    *record
	catchUp   catchUp
	sight     sight

	ready   chan struct{} // closed when gocron has the job
	grants  chan *grant   // capacity 1
	active  atomic.Int64  // runs under way
	removed atomic.Bool
	retired atomic.Pointer[retirement] // nil: not retired
	memory  memory
}

func newJob(
	s *Scheduler, name string, p spec.Spec, run func(context.Context, Tick) error, o jobOptions,
) *job {
	j := &job{scheduler: s, name: name, run: run, grace: o.grace,
		startAt: o.startAt, stopAt: o.stopAt, catchUp: o.catchUp, added: s.access.Clock.Now(), plan: p,
		ready: make(chan struct{}), grants: make(chan *grant, 1)}
	j.claimer = &claimer{access: s.access, job: name, overlap: o.overlap, now: s.clock.Now,
		attempts: o.attempts, steady: true, turns: s.turns}
	if o.catchUp.last > 0 || o.attempts > 1 { // ticks that wait to be run late must not be forgotten meanwhile
		o.history = quorum.MostTicks
	}
	j.interval = p.ShortestInterval(s.clock.Now())
	j.record = newRecord(s.access, name, ticksToKeep(o.history, j.interval), j.mostGrace(), p.Description())
	return j
}

// hand gives the job to gocron. On a running scheduler Lock can be called before this returns.
func (j *job) hand(p spec.Spec, tags []string) (err error) {
	definition, options := p.GocronJob()
	options = append(options, gocron.WithName(j.name),
		gocron.WithDistributedJobLocker(j), gocron.WithDisabledDistributedJobLocker(false))
	if len(tags) > 0 { // without tags, those that WithGocron gives all jobs must stay
		options = append(options, gocron.WithTags(tags...))
	}
	handle, err := j.scheduler.gocron.NewJob(definition, gocron.NewTask(j.perform), options...)
	if err != nil {
		return err
	}
	j.Job = handle
	close(j.ready)
	return nil
}

// Lock is for gocron.Locker: it claims the tick that is due.
func (j *job) Lock(ctx context.Context, _ string) (gocron.Lock, error) {
	s := j.scheduler
	if !s.claiming.enter() {
		return nil, errShutDown
	}
	defer s.claiming.leave()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.claims, cancel)()
	select {
	case <-j.ready:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	d, err := j.due(ctx)
	if err != nil {
		if ctx.Err() == nil && !j.over() {
			s.log.Warn("schedule: tick not run: its instant is not known", "job", j.name, "reason", err)
		}
		return nil, err
	}
	if d.at.Before(j.startAt) {
		return nil, errTooSoon
	}
	g, err := j.claimer.claim(ctx, d)
	if err == nil || errors.Is(err, ErrTickTaken) {
		s.clock.ClaimAnswered()
		s.skips.decided(d.at)
	} else {
		s.clock.Correct()
	}
	if err != nil {
		j.skipped(Tick{Job: j.name, At: d.at.UTC(), Attempt: 1}, err)
		return nil, err
	}
	j.sight.claimed(d.at, nil)
	s.running.enter() // succeeds: the gate is closed only when no tick is being claimed
	j.grants <- g
	return ticket{j, g}, nil
}

// due finds the tick that a call of Lock is for.
func (j *job) due(ctx context.Context) (due, error) {
	f, err := gocronx.AwaitDue(ctx, j.listed, j.scheduler.clock.Now)
	if err != nil {
		return due{}, err
	}
	if f.Due.IsZero() {
		// The clock was corrected after the timer fired. Then the next instant is meant, because
		// gocron calls Lock only for an instant.
		f.Due, f.Next = f.Next, time.Time{}
		if len(f.All) > 1 {
			f.Next = f.All[1]
		}
	}
	if f.Due.IsZero() {
		return due{}, fmt.Errorf("schedule: %q: no instant is due", j.name)
	}
	return j.tick(f.Due, f.Next), nil
}

// tick is the job's tick at an instant, of which the next one is known.
func (j *job) tick(own, next time.Time) due {
	d := newDue(own, next, j.grace)
	d.record, d.late = j.record, min(j.catchUp.within, mostLate)
	return d
}

// listed returns gocron's list of the job's next instants, without those that WithStopAt leaves
// out.
func (j *job) listed(n int) ([]time.Time, error) {
	next, err := j.Job.NextRuns(n)
	if j.retired.Load() != nil {
		return nil, nil
	}
	if err == nil && len(next) == 0 {
		next = j.foreseen(n)
	}
	if errors.Is(err, gocron.ErrJobNotFound) && j.over() && !j.removed.Load() {
		return nil, nil // gocron has removed the job by itself
	}
	if j.stopAt.IsZero() {
		return next, err
	}
	for i, at := range next {
		if !at.Before(j.stopAt) {
			return next[:i], err
		}
	}
	return next, err
}

// over reports whether WithStopAt leaves no instant any more.
func (j *job) over() bool {
	return !j.stopAt.IsZero() && !j.scheduler.clock.Now().Before(j.stopAt)
}

// A ticket is the gocron.Lock that Lock returns.
type ticket struct {
	job   *job
	grant *grant
}

// Unlock gives up the grant if its run never began, as when a listener of gocron ends the
// goroutine. A grant that is still there when another run ends is not that run's.
func (t ticket) Unlock(context.Context) error {
	if t.grant.begun {
		return nil
	}
	<-t.job.grants // its own: there is room for only one
	t.job.scheduler.log.Error("schedule: tick lost: gocron did not begin its run",
		"job", t.job.name, "at", t.grant.at)
	t.grant.ended(script.OutcomeFail, t.job.scheduler.clock.Now(), 0, errNotBegun)
	t.job.unlock(t.grant.lock)
	t.job.scheduler.running.leave()
	return nil
}

// perform is the task: it runs the tick that was just granted. The run has a goroutine of its own,
// so that one which never returns does not keep gocron from ending.
func (j *job) perform() error {
	var g *grant
	select {
	case g = <-j.grants:
	default:
		return errNoGrant
	}
	g.begun = true
	done := make(chan error, 1)
	go j.execute(g, done)
	select {
	case err := <-done:
		return err
	case <-j.scheduler.left:
	}
	select {
	case err := <-done:
		return err
	default:
		return errLeft
	}
}
