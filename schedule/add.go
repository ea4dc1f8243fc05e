package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// Add adds a job, before or after Start. Use the same name, schedule and options on all replicas,
// because the job's name and the scheduled time identify a tick. Intervals count from the Unix
// epoch, not from Start.
//
// run is called in a new goroutine for every tick that this replica wins. Its context is canceled
// when the run lock is lost, or at the end of Shutdown. An error or a panic goes to the Observer
// and the Logger, and does not affect the next tick.
//
// After Start, Add runs the job's newest tick if that is still within its Grace, as Start does. A
// tick between Remove and Add is therefore not missed.
//
// A job whose schedule has ended retires one to two hours after its last tick, or after a day if
// that tick did not succeed. The Scheduler then drops the job from Jobs and from the metrics, and
// its name can be used again. With WithCatchUp, Add accepts a job that has ended within the
// catch-up window.
//
// The first call, and any concurrent calls, may block for NodeTimeout. They ask the nodes for
// their time, because the nodes' clocks decide which times are in the past.
//
// After Shutdown, the error matches redlock.ErrClosed. It matches redlock.ErrInvalid if:
//
//   - the name is empty, already in use, or longer than redlock.MaxNameLen;
//   - the schedule would fire at different times on different replicas;
//   - the schedule has no ticks, or has ticks less than 100 ms apart;
//   - the schedule is not one of gocron's.
//
// RunNow on the returned job differs from gocron's. It starts one manual run, which does not use up
// a tick. The run is like that of Trigger, but takes place on this replica, and RunNow does not
// block. If RunNow is called on several replicas, each of them may run the job. The run is skipped
// while another run holds the run lock on any replica, also under OverlapWait, and Observer.Skipped
// is called. RunNow returns an error before Start and after Shutdown. gocron's limits, monitors and
// listeners do not see manual runs.
func (s *Scheduler) Add(
	name string, when gocron.JobDefinition, run func(context.Context, Tick) error,
	opts ...JobOption,
) (gocron.Job, error) {
	j, err := s.add(name, when, run, opts)
	if err != nil {
		return nil, fmt.Errorf("schedule: Add %s: %w", quotedName(name), err)
	}
	return j.handle, nil
}

func (s *Scheduler) add(
	name string, when gocron.JobDefinition, run func(context.Context, Tick) error,
	opts []JobOption,
) (*job, error) {
	o := jobOptions{dstPolicy: s.dstPolicy, history: defaultHistory}
	for _, opt := range opts {
		if opt == nil {
			o.errs = append(o.errs, invalid("a JobOption is nil"))
			continue
		}
		opt.applyJob(&o)
	}
	o.errs = append(o.errs, checkJobName(name), o.checkAttempts(), o.checkOverlap())
	if run == nil {
		o.errs = append(o.errs, invalid("run is nil"))
	}
	if !s.clockAsked.Load() && !s.clock.Synced() { // not a sync.Once: see redlock.Client.Close
		s.clock.Sync(s.claimCtx)
		s.clockAsked.Store(true)
	}
	sp, ended, err := newSpec(name, when, s.location, s.clock.Now(), o)
	grace := cmp.Or(o.grace, spec.MaxDefaultGrace)
	if err == nil && o.grace == 0 && o.catchUp.Last > 0 && o.catchUp.Within <= grace {
		grace = defaultGrace(sp, s.clock.Now())
	}
	if err := errors.Join(append(o.errs, err, o.checkCatchUp(grace))...); err != nil {
		return nil, err
	}
	if err := s.reserveName(name); err != nil {
		return nil, err
	}
	j := newJob(s, name, sp, run, o)
	if ended {
		j.prepareEnded()
		sp = spec.Empty(s.location) // gocron has nothing left to fire
	}
	err = j.register(sp, o.tags)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil:
		delete(s.jobs, name)
		return nil, fmt.Errorf("%w: %w", redlock.ErrInvalid, gocronx.Printable(err))
	case s.state == stateShutDown: // Shutdown ran concurrently; gocron's job may be empty
		delete(s.jobs, name)
		return nil, errShutDown
	}
	s.jobs[name], s.scanned = j, nil
	s.retired.remove(name)
	j.logWarnings()
	select {
	case <-s.gocronStarted:
		s.startJob(j)
	default:
	}
	return j, nil
}

// logWarnings logs the parts of the job's name and schedule that may be mistakes.
func (j *job) logWarnings() {
	log, name := j.scheduler.log, safetext.Text(j.name)
	if stray := safetext.Stray(j.name); stray != "" {
		log.Warn("schedule: the job's name "+stray+"; remove that, because a replica without it runs"+
			" each tick too", "job", name)
	}
	for _, warning := range j.spec.Warnings {
		log.Warn("schedule: "+safetext.Text(warning), "job", name)
	}
}

// newSpec is like spec.New, but also accepts a schedule that has ended within the catch-up window.
// It reports whether the schedule has ended. location is the scheduler's.
func newSpec(
	name string, when gocron.JobDefinition, location *time.Location, now time.Time, o jobOptions,
) (sp spec.Spec, ended bool, err error) {
	location, bounds := cmp.Or(o.zone, location), o.bounds(name)
	sp, err = spec.New(when, location, now, bounds)
	if err == nil {
		return sp, false, nil
	}
	window := min(cmp.Or(o.catchUp.Within, claim.MaxCatchUpWindow), now.Sub(time.Unix(0, 0)))
	earlier, earlierErr := spec.New(when, location, now.Add(-window), bounds)
	switch {
	case earlierErr != nil || !earlier.HasEnded(now):
		return spec.Spec{}, false, err
	case o.catchUp.Last == 0:
		return spec.Spec{}, false,
			fmt.Errorf("%w (to run ticks missed during a restart, use WithCatchUp)", err)
	}
	return earlier, true, nil
}

// defaultGrace returns the longest Grace that the next ticks have without WithGrace.
func defaultGrace(sp spec.Spec, now time.Time) (grace time.Duration) {
	next := sp.NextTimes(now, spec.Lookahead)
	for i := 1; i < len(next); i++ {
		grace = max(grace, claim.NewTick(next[i-1], next[i], 0).Grace)
	}
	return cmp.Or(grace, spec.MaxDefaultGrace)
}

// prepareEnded prepares a job whose schedule had ended before Add. The caller of Add has listed
// the times of a one-time job explicitly, so they are caught up even if the nodes never knew the
// job. This reaches back only as far as the nodes are certain to keep the record of any run.
func (j *job) prepareEnded() {
	if _, oneTime := j.spec.Schedule.(gocron.OneTimeJobSchedule); !oneTime {
		return
	}
	since := j.scheduler.clock.Now().Add(-min(j.ticks.CatchUpWindow, claim.MinRecordTTL))
	j.recovery.OwedSince = since
	if j.spec.HasEnded(since) {
		j.spec.Warnings = append(j.spec.Warnings, "one-time job was due more than a week ago;"+
			" it is caught up only if the nodes still store its schedule")
	}
}

// startJob does for a job added after Start what Start does for the others: it announces the job
// and runs its startup tick. s.mu must be held.
func (s *Scheduler) startJob(j *job) {
	j.recovery.Announce(false)
	added, now := s.clock.At(j.recovery.Added), s.clock.Now()
	s.background.Go(func() {
		s.runStartupTicks(startupTicks([]*job{j}, added, added, now), bridge.Failure{})
	})
	// The nodes soon drop the records around a missed tick of a very frequent job.
	if j.recovery.Reloaded() || j.interval > 0 && j.interval < time.Second {
		s.scanner.Wake()
	}
}

func checkJobName(name string) error {
	switch {
	case name == "":
		return invalid("the name is empty")
	case len(name) > redlock.MaxNameLen:
		return invalid("the name has %d bytes; the limit is %d", len(name), redlock.MaxNameLen)
	}
	return nil
}

// quotedName quotes a job name for an error message. It truncates a name that is too long.
func quotedName(name string) string {
	if len(name) > redlock.MaxNameLen {
		return safetext.Quoted(name)
	}
	return strconv.Quote(name)
}

// reserveName keeps concurrent calls of Add from using the same name.
func (s *Scheduler) reserveName(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == stateShutDown {
		return errShutDown
	}
	if _, taken := s.jobs[name]; taken {
		return invalid("the name is taken by another job")
	}
	s.jobs[name] = nil
	return nil
}

// Remove removes a job from this replica. A run in progress continues, and Remove does not wait for
// it, but [WithRetry] makes no further call. A tick that is being committed still runs, because no
// other replica would run it. If the job is added again within five minutes, the checks for its
// missed and lost ticks continue where they stopped.
//
// If there is no such job, the error matches redlock.ErrInvalid. Removing a retired job succeeds.
func (s *Scheduler) Remove(name string) error {
	s.mu.Lock()
	j := s.jobs[name]
	if j != nil {
		delete(s.jobs, name)
		s.scanned = nil
	}
	retired := s.retired.remove(name)
	s.mu.Unlock()
	if j == nil && retired {
		return nil
	}
	if j == nil {
		return fmt.Errorf("schedule: Remove %s: %w", quotedName(name), invalid("there is no such job"))
	}
	close(j.removed)
	// gocron may already have removed the job itself, at WithStopAt.
	err := s.gocron.RemoveJob(j.handle.ID())
	if err != nil && !errors.Is(err, gocron.ErrJobNotFound) {
		return fmt.Errorf("schedule: Remove %q: %w", name, err)
	}
	return nil
}
