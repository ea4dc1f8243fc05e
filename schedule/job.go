package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A job is one job of a Scheduler. It serves gocron as both the job's locker and its task.
//
// For each tick, gocron calls Lock, then the task, and then Unlock on the result of Lock, all in
// one goroutine. Lock passes a ticket to the task through a channel. The channel holds only one
// ticket, so each of several concurrent runs receives its own.
type job struct {
	scheduler *Scheduler
	name      string
	run       func(context.Context, Tick) error
	retry     retryPolicy
	spec      spec.Spec
	interval  time.Duration // the shortest time between its next ticks; 0 if unknown
	ticks     claim.Template
	claimer   *claim.Claimer
	recovery  *recovery.Job
	row       *row // nil for a job of Add

	handle     *handle       // set before registered is closed
	registered chan struct{} // closed when gocron has the job
	tickets    chan *ticket  // from Lock to task; capacity 1
	active     *atomic.Int64 // runs in progress; the successive jobs of a row share it
	removed    chan struct{} // closed by Remove, and when a row gets new times or options
	deleted    chan struct{} // like removed, but stays open while the row has a job

	newestRun     atomic.Pointer[claim.Grant]          // nil once that run has ended
	expected      atomic.Pointer[[2]time.Time]         // the next two scheduled times; see expectTick
	quorumFailure atomic.Pointer[bridge.QuorumFailure] // for the status page
}

func newJob(s *Scheduler, p parsedJob) *job {
	name, sp, o, added := p.name, p.spec, p.options, s.access.Clock.Now()
	j := &job{scheduler: s, name: name, run: p.run, retry: o.retry, spec: sp,
		interval:   sp.ShortestInterval(s.clock.Now()),
		ticks:      claim.Template{Grace: o.grace, CatchUpWindow: o.catchUp.Within},
		registered: make(chan struct{}), tickets: make(chan *ticket, 1),
		active: new(atomic.Int64), removed: make(chan struct{}), row: p.row}
	if j.deleted = j.removed; j.row != nil {
		j.run, j.deleted, j.active = j.row.call, j.row.deleted, &j.row.active
	}
	if s.ticksWait && o.grace == 0 {
		j.ticks = j.ticks.WithLongGrace(sp)
	}
	if o.catchUp.Last > 0 || o.attempts > 1 || o.overlap == OverlapWait {
		o.history = ledger.MaxTicks // the nodes must not drop ticks that wait to be run late
	}
	j.ticks.Recorder = claim.NewRecorder(s.access.Engine, name, sp.Description(), o.history,
		j.interval, j.ticks.MaxGrace())
	j.ticks.Recorder.SetZones(sp.Zones(s.location))
	j.claimer = &claim.Claimer{Access: s.access, Job: name, AllowOverlap: o.overlap == OverlapAllow,
		WaitForRun:  o.overlap == OverlapWait,
		MaxAttempts: o.attempts, FinishCommit: true, Now: s.clock.Now, Window: s.window,
		Abandoned: &s.abandoned, Controls: s.controls, StoresResults: j.ticks.Recorder.KeepsResults(),
		Rank: s.roster.NewJob(name, sp.Description(), j.row != nil)}
	j.recovery = s.scanner.Adopt(&recovery.Job{Host: newJobHost(j), Claimer: j.claimer,
		Ticks: j.ticks, Spec: sp, CatchUp: o.catchUp, MaxRunTime: o.retry.maxRunTime(),
		Added: added, Row: p.recovery})
	j.expectTick(s.clock.Now()) // its peers are not known yet
	return j
}

// register adds the job to gocron with the given schedule. If gocron is running, it may call Lock
// before register returns.
func (j *job) register(sp spec.Spec, tags []string) error {
	definition, options := sp.GocronJob()
	options = append(options, gocron.WithName(j.name),
		gocron.WithDistributedJobLocker(j), gocron.WithDisabledDistributedJobLocker(false))
	if len(tags) > 0 { // otherwise keep the tags that WithGocron sets for all jobs
		options = append(options, gocron.WithTags(tags...))
	}
	gocronJob, err := j.scheduler.gocron.NewJob(definition, gocron.NewTask(j.task), options...)
	if err != nil {
		return err
	}
	j.handle = &handle{Job: gocronJob, job: j}
	close(j.registered)
	return nil
}

// Lock implements gocron.Locker. It claims the tick that is due.
func (j *job) Lock(ctx context.Context, _ string) (gocron.Lock, error) {
	s := j.scheduler
	if !s.claims.enter() {
		return nil, errShutDown
	}
	defer s.claims.leave()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.claimCtx, cancel)()
	select {
	case <-j.registered:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	t, err := j.dueTick(ctx)
	if err != nil {
		if ctx.Err() == nil && !j.pastStopAt() {
			s.log.Warn("schedule: tick not run: scheduled time unknown", "job", j.name, "reason", err)
		}
		return nil, err
	}
	if j.claimer.Rank.HasPeers() {
		defer j.expectTick(t.At)
	}
	if t.At.Before(j.spec.Bounds.StartAt) || t.At.Before(j.since()) {
		return nil, errBeforeStartAt
	}
	g, err := j.claimOnTime(ctx, t, s.ticksWait)
	taken := errors.Is(err, ErrTickTaken)
	if err == nil || taken && !j.claimer.Rank.HasPeers() { // a peek does not read the nodes' clocks
		s.clock.ClaimAnswered()
	} else {
		s.clock.Correct()
	}
	if err == nil || taken {
		s.tickLog.Decided(t.At)
	}
	if err != nil {
		j.reportSkipped(t.At, false, err)
		return nil, err
	}
	j.recovery.Claimed(t.At, nil)
	return j.issueTicket(g), nil
}

// issueTicket passes a grant to the runner. The run waits until gocron calls the task.
func (j *job) issueTicket(g *claim.Grant) *ticket {
	t := &ticket{job: j, proceed: make(chan bool, 1)}
	t.done = j.scheduler.runner.start(j, g, t.proceed)
	j.tickets <- t
	return t
}

// dueTick returns the tick for which gocron has called Lock.
func (j *job) dueTick(ctx context.Context) (claim.Tick, error) {
	if at, next, ok := j.expectedTick(); ok {
		return j.ticks.Tick(at, next), ctx.Err()
	}
	times, err := gocronx.AwaitDue(ctx, j.handle.runTimes, j.scheduler.clock.Now)
	if err != nil {
		return claim.Tick{}, err
	}
	if times.Due.IsZero() {
		// The clock was corrected after the timer fired. gocron calls Lock only for a scheduled
		// time, so this call is for the next one.
		times.Due, times.Next = times.Next, time.Time{}
		if len(times.All) > 1 {
			times.Next = times.All[1]
		}
	}
	if times.Due.IsZero() {
		return claim.Tick{}, fmt.Errorf("schedule: %q: no tick is due", j.name)
	}
	return j.ticks.Tick(times.Due, times.Next), nil
}

// expectTick computes the job's first tick after a time, for expectedTick.
func (j *job) expectTick(after time.Time) {
	times := j.spec.NextTimes(after, 2)
	if len(times) == 2 && times[1].Before(gocronx.Never) && j.spec.Includes(times[1]) {
		j.expected.Store((*[2]time.Time)(times))
	}
}

// expectedTick returns the tick that expectTick has computed, if that has just become due. In a
// burst, most ticks only wait for their owners. Asking gocron, or even computing the times with a
// deep stack, would then take most of the CPU time. A job without peers must ask: after a
// correction of the clock, the tick may be older than the job.
func (j *job) expectedTick() (at, next time.Time, ok bool) {
	const maxDelay = 10 * time.Second
	times := j.expected.Swap(nil)
	if times == nil || !j.claimer.Rank.HasPeers() {
		return at, next, false
	}
	now := j.scheduler.clock.Now().Add(gocronx.EarlySlack)
	return times[0], times[1], !now.Before(times[0]) && now.Before(times[1]) &&
		now.Sub(times[0]) < maxDelay
}

func (j *job) isRemoved() bool { return isClosed(j.removed) }
func (j *job) isDeleted() bool { return isClosed(j.deleted) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// pastStopAt reports whether the time set by WithStopAt has been reached.
func (j *job) pastStopAt() bool {
	stopAt := j.spec.Bounds.StopAt
	return !stopAt.IsZero() && !j.scheduler.clock.Now().Before(stopAt)
}

// task is the function that gocron runs. It runs the tick that Lock has just won. The run gets its
// own goroutine, so that a run that never returns cannot block gocron's shutdown.
func (j *job) task() error {
	var t *ticket
	select {
	case t = <-j.tickets:
	default:
		return errNoGrant
	}
	t.started = true
	t.proceed <- true
	select {
	case err := <-t.done:
		return err
	case <-j.scheduler.drained:
	}
	select {
	case err := <-t.done:
		return err
	default:
		return errStillRunning
	}
}

// reportSkipped reports a tick or a manual run that this replica does not run.
func (j *job) reportSkipped(at time.Time, manual bool, err error) {
	if errors.Is(err, claim.ErrTurnCanceled) {
		return
	}
	if j.row != nil && j.isRemoved() {
		return // the tick no longer exists, or belongs to the row's next job
	}
	tick := Tick{Job: j.name, At: at.UTC(), Attempt: 1, Manual: manual}
	if !manual {
		j.recovery.Claimed(tick.At, err)
	}
	j.scheduler.tickLog.NotRun(tick.Job, tick.At, err)
	if errors.Is(err, claim.ErrTickWaits) { // this replica may still run it
		return
	}
	j.noteQuorumFailure(tick, err)
	j.scheduler.observer.skipped(TickEvent{Tick: tick, Err: err})
}

// A ticket is the gocron.Lock that job.Lock returns.
type ticket struct {
	job     *job
	proceed chan bool    // see runner.start; capacity 1
	done    <-chan error // receives the run's error
	started bool         // gocron has called the task; only gocron's goroutine for this tick uses it
}

// Unlock implements gocron.Lock. It discards the grant if the run never started, for example
// because a gocron listener ended the goroutine. If the run did start, any ticket that is now in
// the channel belongs to a later tick.
func (t *ticket) Unlock(context.Context) error {
	if !t.started {
		<-t.job.tickets // receives t, because the channel holds only one ticket
		t.proceed <- false
		<-t.done
	}
	return nil
}
