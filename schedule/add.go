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
	"github.com/quorumlock/quorumlock/schedule/internal/recovery"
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
//   - the schedule is not one of gocron's, or an option is invalid.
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
	j, err := s.add(Job{Name: name, When: when, Run: run, Options: opts})
	if err != nil {
		return nil, fmt.Errorf("schedule: Add %s: %w", quotedName(name), err)
	}
	return j.handle, nil
}

func (s *Scheduler) add(r Job) (*job, error) {
	if !s.clockAsked.Load() && !s.clock.Synced() { // not a sync.Once: see redlock.Client.Close
		s.clock.Sync(s.claimCtx)
		s.clockAsked.Store(true)
	}
	p, err := s.parse(r, false)
	if err != nil {
		return nil, err
	}
	j, err := s.insert(p)
	if err == nil {
		j.logWarnings()
	}
	return j, err
}

// A parsedJob is a valid job that has not been added yet.
type parsedJob struct {
	name    string
	run     func(context.Context, Tick) error
	options jobOptions
	spec    spec.Spec
	ended   bool // the schedule has no ticks left

	// These fields are set only for a row of the Source.
	row      *row
	recovery *recovery.Row
	replaces *job // the row's previous job, if any; it has been removed, but still has the name
}

// jobOptions applies the options of a job.
func (s *Scheduler) jobOptions(opts []JobOption) jobOptions {
	o := jobOptions{dstPolicy: s.dstPolicy, history: defaultHistory}
	for _, opt := range opts {
		if opt == nil {
			o.errs = append(o.errs, invalid("a JobOption is nil"))
			continue
		}
		opt.applyJob(&o)
	}
	return o
}

// parse checks a job, and reports all its faults in one error. It does not block.
func (s *Scheduler) parse(r Job, isRow bool) (parsedJob, error) {
	o := s.jobOptions(r.Options)
	o.errs = append(o.errs, checkJobName(r.Name), o.checkAttempts(), o.checkOverlap())
	if r.Run == nil {
		o.errs = append(o.errs, invalid("run is nil"))
	}
	sp, ended, err := newSpec(r.Name, r.When, s.location, s.clock.Now(), o, isRow)
	grace := cmp.Or(o.grace, spec.MaxDefaultGrace)
	if err == nil && o.grace == 0 && o.catchUp.Last > 0 && o.catchUp.Within <= grace {
		grace = defaultGrace(sp, s.clock.Now())
	}
	err = errors.Join(append(o.errs, err, o.checkCatchUp(grace))...)
	o.errs = nil
	return parsedJob{name: r.Name, run: r.Run, options: o, spec: sp, ended: ended}, err
}

// insert adds a parsed job to the Scheduler and to gocron.
func (s *Scheduler) insert(p parsedJob) (*job, error) {
	name, sp := p.name, p.spec
	if err := s.reserveName(name, p.replaces); err != nil {
		return nil, err
	}
	j := newJob(s, p)
	if p.ended && p.row == nil {
		j.prepareEnded()
	}
	if p.ended {
		sp = spec.Empty(s.location) // gocron has nothing left to fire
	}
	err := j.register(sp, p.options.tags)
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
	s.scanner.Add(j.recovery)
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

// newSpec is like spec.New, but also accepts a schedule that has ended within the catch-up window,
// or for a row at any time. It reports whether the schedule has ended. location is the scheduler's.
func newSpec(
	name string, when gocron.JobDefinition, location *time.Location, now time.Time, o jobOptions,
	isRow bool,
) (sp spec.Spec, ended bool, err error) {
	location, bounds := cmp.Or(o.zone, location), o.bounds(name)
	sp, err = spec.New(when, location, now, bounds)
	if err == nil {
		return sp, false, nil
	}
	window := now.Sub(time.Unix(0, 0))
	if !isRow && o.catchUp.Within != 0 {
		window = min(window, o.catchUp.Within)
	}
	earlier, earlierErr := spec.New(when, location, now.Add(-window), bounds)
	switch {
	case earlierErr != nil || !earlier.HasEnded(now):
		return spec.Spec{}, false, err
	case o.catchUp.Last == 0 && !isRow:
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
	switch {
	case j.recovery.LeftToWatchers():
	case j.row != nil:
		s.rows.announcer.Add(j.recovery) // one load can add very many rows
	default:
		j.recovery.Announce(false)
	}
	added, now := s.clock.At(j.recovery.Added), s.clock.Now()
	if ticks := startupTicks([]*job{j}, added, added, now); len(ticks) > 0 {
		s.background.Go(func() { s.runStartupTicks(ticks, bridge.Failure{}) })
	}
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

// reserveName keeps concurrent calls of Add from using the same name. replaces, if not nil, keeps
// the name until its successor is ready.
func (s *Scheduler) reserveName(name string, replaces *job) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == stateShutDown {
		return errShutDown
	}
	switch j, taken := s.jobs[name]; {
	case !taken:
		s.jobs[name] = nil
	case j == nil || j.row == nil:
		return invalid("the name is taken by another job")
	case j != replaces:
		return invalid("the name is taken by a row of the Source")
	}
	return nil
}

// Remove removes a job from this replica. A run in progress continues, and Remove does not wait for
// it, but [WithRetry] makes no further call. A tick that is being committed still runs, because no
// other replica would run it. If the job is added again within five minutes, the checks for its
// missed and lost ticks continue where they stopped.
//
// The error matches redlock.ErrInvalid if there is no such job, or if it is a row of the [Source].
// Removing a retired job succeeds.
func (s *Scheduler) Remove(name string) error {
	s.mu.Lock()
	j := s.jobs[name]
	if j != nil && j.row != nil {
		s.mu.Unlock()
		return fmt.Errorf("schedule: Remove %s: %w", quotedName(name),
			invalid("the job comes from the Source: delete its row instead"))
	}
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
	return j.remove()
}

// remove ends the job's ticks and scans. A further call does nothing, but must not be concurrent.
func (j *job) remove() error {
	if j.isRemoved() { // after Shutdown, a row's job gets no successor
		return nil
	}
	close(j.removed)
	// gocron may already have removed the job itself, at WithStopAt.
	err := j.scheduler.gocron.RemoveJob(j.handle.ID())
	if err != nil && !errors.Is(err, gocron.ErrJobNotFound) {
		return fmt.Errorf("schedule: Remove %q: %w", j.name, err)
	}
	return nil
}
