package schedule

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// The hooks of a job serve gocron as both the job's locker and its task.
//
// For each tick, gocron calls Lock, then the task, and then Unlock on the result of Lock, all in
// one goroutine. Lock passes a ticket to the task through a channel. The channel holds only one
// ticket, so each of several concurrent runs receives its own.
type hooks struct {
	*dispatcher
	job        *job
	registered sync.WaitGroup               // done when job.gocron is set
	tickets    chan *ticket                 // from Lock to task; capacity 1
	expected   atomic.Pointer[[2]time.Time] // the next two scheduled times; see expectTick
	backup     backupTimer
}

// register adds a job to gocron with the given schedule. If gocron is running, it may call Lock
// before register returns.
func register(s gocron.Scheduler, d *dispatcher, j *job, sp spec.Spec, tags []string) (err error) {
	h := &hooks{dispatcher: d, job: j, tickets: make(chan *ticket, 1)}
	h.registered.Add(1)
	defer h.registered.Done()
	h.expectTick(d.clock.Now()) // its peers are not known yet
	definition, options := sp.GocronJob()
	options = append(options, gocron.WithName(j.name), gocron.WithDistributedJobLocker(h))
	if len(tags) > 0 { // otherwise keep the tags that WithGocron sets for all jobs
		options = append(options, gocron.WithTags(tags...))
	}
	j.gocron, err = s.NewJob(definition, gocron.NewTask(h.task), options...)
	return err
}

// Lock implements gocron.Locker. It claims the tick that is due.
func (h *hooks) Lock(ctx context.Context, _ string) (gocron.Lock, error) {
	j := h.job
	if !h.life.claims.Enter() {
		return nil, errShutDown
	}
	defer h.life.claims.Leave()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.life.ctx, cancel)()
	h.registered.Wait()
	t, err := h.firedTick(ctx)
	if err != nil {
		if ctx.Err() == nil && !j.pastStopAt(h.clock.Now()) {
			h.log.Warn("schedule: tick not run: scheduled time unknown", "job", j.name, "reason", err)
		}
		return nil, err
	}
	if j.claimer.Rank.HasPeers() {
		defer h.expectTick(t.At)
	}
	if t.At.Before(j.since()) {
		return nil, errBeforeSince
	}
	done, started := h.backup.cover(h.dispatcher, j, t)
	defer done()
	if started {
		return nil, errFiredLate
	}
	return h.issueTicket(ctx, t)
}

// issueTicket claims a tick. Its run waits until gocron calls the task.
func (h *hooks) issueTicket(ctx context.Context, t claim.Tick) (gocron.Lock, error) {
	proceed := make(chan bool, 1)
	done, err := h.startDue(ctx, dueTick{Tick: t, job: h.job, dueHere: true, proceed: proceed})
	if err != nil {
		return nil, err
	}
	issued := &ticket{queue: h.tickets, proceed: proceed, done: done}
	h.tickets <- issued
	return issued, nil
}

// firedTick returns the tick for which gocron has called Lock.
func (h *hooks) firedTick(ctx context.Context) (claim.Tick, error) {
	if at, next, ok := h.expectedTick(); ok {
		return h.job.ticks.Tick(at, next), ctx.Err()
	}
	runTimes := func(n int) ([]time.Time, error) { return h.times.runTimes(h.job, n) }
	// Shutdown stops gocron only after Lock has returned, so gocron still answers.
	times, err := gocronx.FindDuePatiently(ctx, runTimes, h.clock.Now())
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return claim.Tick{}, err
	}
	if times.Due.IsZero() {
		// The clock was corrected after the timer fired. gocron calls Lock only for a scheduled
		// time, so this call is for the next one.
		times.Due = times.Next
		times.Next = time.Time{}
		if len(times.All) > 1 {
			times.Next = times.All[1]
		}
	}
	if times.Due.IsZero() {
		return claim.Tick{}, fmt.Errorf("schedule: %q: no tick is due", h.job.name)
	}
	return h.job.ticks.Tick(times.Due, times.Next), nil
}

// expectTick computes the job's first tick after a time, for expectedTick.
func (h *hooks) expectTick(after time.Time) {
	times := h.job.spec.NextTimes(after, 2)
	if len(times) == 2 && times[1].Before(gocronx.Never) && h.job.spec.Includes(times[1]) {
		h.expected.Store((*[2]time.Time)(times))
	}
}

// expectedTick returns the tick that expectTick has computed, if that has just become due. In a
// burst, most ticks only wait for their owners. Asking gocron, or even computing the times with a
// deep stack, would then take most of the CPU time. A job without peers must ask: after a
// correction of the clock, the tick may be older than the job.
func (h *hooks) expectedTick() (at, next time.Time, ok bool) {
	const maxDelay = 10 * time.Second
	times := h.expected.Swap(nil)
	if times == nil || !h.job.claimer.Rank.HasPeers() {
		return at, next, false
	}
	now := h.clock.Now().Add(gocronx.EarlySlack)
	return times[0], times[1], !now.Before(times[0]) && now.Before(times[1]) &&
		now.Sub(times[0]) < maxDelay
}

// task is the function that gocron runs. It runs the tick that Lock has just won. The run gets its
// own goroutine, so that a run that never returns cannot block gocron's shutdown.
func (h *hooks) task() error {
	var t *ticket
	select {
	case t = <-h.tickets:
	default:
		return errNoGrant
	}
	t.started = true
	t.proceed <- true
	select {
	case err := <-t.done:
		return err
	case <-h.life.drained:
	}
	select {
	case err := <-t.done:
		return err
	default:
		return errStillRunning
	}
}

// A ticket is the gocron.Lock that hooks.Lock returns.
type ticket struct {
	queue   <-chan *ticket // hooks.tickets
	proceed chan bool      // see runner.start; capacity 1
	done    <-chan error   // receives the run's error
	started bool           // gocron has called the task; only gocron's goroutine for this tick uses it
}

// Unlock implements gocron.Lock. It discards the grant if the run never started, for example
// because a gocron listener ended the goroutine. If the run did start, any ticket that is now in
// the channel belongs to a later tick.
func (t *ticket) Unlock(context.Context) error {
	if !t.started {
		<-t.queue // receives t, because the channel holds only one ticket
		t.proceed <- false
		<-t.done
	}
	return nil
}
