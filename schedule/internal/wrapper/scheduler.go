package wrapper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/locker"
	"github.com/quorumlock/quorumlock/schedule/internal/runs"
	"github.com/quorumlock/quorumlock/schedule/internal/ticklog"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// A lockedScheduler is the result of Locker.NewScheduler. It wraps gocron's scheduler, which keeps
// the timers and calls the tasks:
//
//   - NewJob checks a job and adapts its options; see plan.go.
//   - Each job gets a lockedJob as its locker, which claims its ticks and manual runs.
//   - The user gets a lockedHandle, so that the lockedJob learns of RunNow.
//   - The lockedMonitor learns when gocron starts, stops, removes a job or drops a run.
type lockedScheduler struct {
	gocron.Scheduler
	config  locker.Config
	claims  Claims
	log     *ticklog.Log
	traits  gocronx.SchedulerTraits
	table   *lockedTable
	turns   *runTurns
	monitor *lockedMonitor

	editing  semaphore // held while a job is added, or a finished one is removed
	starting semaphore // held by Start

	unalignedWarning sync.Once
}

// New implements Locker.NewScheduler.
func New(config locker.Config, opts []gocron.SchedulerOption) (gocron.Scheduler, error) {
	traits, err := gocronx.ReadScheduler(opts)
	if err == nil {
		err = checkScheduler(traits)
	}
	if errors.Is(err, redlock.ErrInvalid) {
		return nil, fmt.Errorf("schedule: NewScheduler: %w", err)
	}
	if err != nil {
		return nil, err // gocron's own, which a program may compare with ==
	}
	claims := locker.NewClaims(config)
	s := &lockedScheduler{
		config:   config,
		claims:   claims,
		log:      claims.Log(),
		traits:   traits,
		table:    newLockedTable(),
		turns:    newRunTurns(),
		editing:  make(semaphore, 1),
		starting: make(semaphore, 1),
	}
	s.monitor = newLockedMonitor(s, traits.Monitor)
	opts = append(traits.Options, gocron.WithSchedulerMonitor(s.monitor))
	s.Scheduler, err = gocron.NewScheduler(opts...)
	if err != nil {
		return nil, err
	}
	claims.Start(s.table)
	return s, nil
}

// NewJob implements gocron.Scheduler.
func (s *lockedScheduler) NewJob(
	when gocron.JobDefinition, task gocron.Task, opts ...gocron.JobOption,
) (gocron.Job, error) {
	return s.Update(uuid.Nil, when, task, opts...)
}

// Update implements gocron.Scheduler.
func (s *lockedScheduler) Update(
	id uuid.UUID, when gocron.JobDefinition, task gocron.Task, opts ...gocron.JobOption,
) (gocron.Job, error) {
	// gocron does not get the global options, because a job could not drop one of them.
	opts = slices.Concat(s.traits.JobOptions, opts)
	traits, err := s.traits.ReadJob(id, when, task, opts)
	if err != nil {
		return nil, err
	}
	plan, err := planJob(s.traits, traits, opts)
	if err != nil {
		return nil, jobError(traits.Name, err)
	}
	j := newLockedJob(s, plan, task)
	if j.isImmediate() {
		j.requests.addStart() // gocron starts this run by itself
	}
	return s.add(j, id, when)
}

// jobError adds the name of a job to an error.
func jobError(name string, err error) error {
	return fmt.Errorf("schedule: job %s: %w", validate.QuotedName(name), err)
}

// add adds j in place of the job with the ID replaced, and asks for its run at the start.
func (s *lockedScheduler) add(
	j *lockedJob, replaced uuid.UUID, when gocron.JobDefinition,
) (gocron.Job, error) {
	started, err := s.insert(j, replaced, when)
	if err != nil {
		return nil, err
	}
	s.warnIfUnaligned(j)
	handle := &lockedHandle{Job: j.bound.Handle, job: j}
	s.monitor.SchedulerMonitor.JobRegistered(handle)
	if started {
		j.runAtStart()
	}
	j.removeIfFinished()
	return handle, nil
}

// warnIfUnaligned warns of the scheduler's first long interval that is not aligned. A job with
// limited runs is left out, because it is meant to count from NewJob.
func (s *lockedScheduler) warnIfUnaligned(j *lockedJob) {
	if j.unaligned < locker.LongInterval || j.LimitedRuns {
		return
	}
	s.unalignedWarning.Do(func() {
		s.config.Access.Logger.Warn("schedule: an interval that is not aligned can miss runs",
			"job", safetext.Text(j.Name), "interval", j.unaligned,
			"advice", "a restart of most nodes can cost a run, and so can a deploy unless all replicas"+
				" have the same start time: for all such jobs, use a crontab without @every, or remove"+
				" the start time and gocron.WithLimitConcurrentJobs")
	})
}

// insert adds j to gocron and to the table. It reports whether the scheduler had been started by
// then.
func (s *lockedScheduler) insert(
	j *lockedJob, replaced uuid.UUID, when gocron.JobDefinition,
) (started bool, err error) {
	s.editing.acquire()
	defer s.editing.release()
	if replaced == uuid.Nil && s.table.byID(j.ID) != nil {
		replaced = j.ID // gocron's NewJob would replace that job too, but leave its timer running
	}
	if err := s.checkRoom(j, replaced); err != nil {
		return false, jobError(j.Name, err)
	}
	defer close(j.added)
	s.table.begin(j)
	j.bound.Handle, err = gocronx.AddJob(s.Scheduler, replaced, when, j.task, j.gocronOptions())
	if err == nil && j.bound.Handle == nil { // gocron's Update has met a Shutdown
		err = runs.ErrShutDown
	}
	if err != nil {
		s.table.abort()
		return false, err
	}
	j.watchContext()
	return s.table.commit(j), nil
}

// maxImmediateJobs is how many immediate jobs may be waiting or running. Each has a goroutine.
const maxImmediateJobs = 10_000

// checkRoom returns an error if the name of j is in use, or if there are too many immediate jobs.
func (s *lockedScheduler) checkRoom(j *lockedJob, replaced uuid.UUID) error {
	if j.isImmediate() && s.table.isFull() {
		s.awaitGocron()
		if s.table.isFull() {
			return fmt.Errorf("%w: %d immediate jobs are waiting or running: try again later, and"+
				" check the log for failures of Redis", gocron.ErrSchedulerBusy, maxImmediateJobs)
		}
	}
	other := s.table.byName(j.Name)
	if !j.hasTicks() || other == nil || other.ID == replaced || other.ID == j.ID {
		return nil
	}
	s.awaitGocron()
	if s.table.byName(j.Name) == other && other.hasTicksLeft() {
		return validate.Errorf("another job has this name: set unique names with gocron.WithName")
	}
	return nil
}

// awaitGocron returns when gocron has finished all earlier calls. Its RemoveJob and StopJobs return
// a moment before they take effect. One goroutine serves all calls, so any question will do.
func (s *lockedScheduler) awaitGocron() { _ = s.RemoveJob(uuid.Nil) }

// removeFinished removes j, unless another job has replaced it.
func (s *lockedScheduler) removeFinished(j *lockedJob) {
	s.editing.acquire()
	defer s.editing.release()
	if s.table.byID(j.ID) == j {
		_ = s.RemoveJob(j.ID) // fails only if the job is gone
	}
}

// Jobs implements gocron.Scheduler.
func (s *lockedScheduler) Jobs() []gocron.Job {
	jobs := s.Scheduler.Jobs()
	for i, job := range jobs {
		jobs[i] = s.handleOf(job)
	}
	return jobs
}

// handleOf wraps one of gocron's handles.
func (s *lockedScheduler) handleOf(job gocron.Job) gocron.Job {
	if j := s.table.byID(job.ID()); j != nil {
		return &lockedHandle{Job: job, job: j}
	}
	return job // it has just been removed
}

// Start implements gocron.Scheduler. The runs at the start follow from SchedulerStarted.
func (s *lockedScheduler) Start() {
	s.starting.acquire()
	defer s.starting.release()
	s.awaitGocron() // just after StopJobs, gocron would take the scheduler for started
	jobs := s.table.awaitingStart()
	s.Scheduler.Start()
	for _, j := range jobs { // gocron's Start removes a job that has no tick
		if j.runsAtStart() && j.requests.isUnused() && s.table.byID(j.ID) == nil {
			j.logNotStarted(byStart, errNoTicks)
		}
	}
}

// Shutdown implements gocron.Scheduler.
func (s *lockedScheduler) Shutdown() error {
	defer s.afterShutdown()
	return s.Scheduler.Shutdown()
}

// ShutdownWithContext implements gocron.Scheduler.
func (s *lockedScheduler) ShutdownWithContext(ctx context.Context) error {
	defer s.afterShutdown()
	return s.Scheduler.ShutdownWithContext(ctx)
}

// afterShutdown drops all jobs, and logs the immediate ones that have not run.
func (s *lockedScheduler) afterShutdown() {
	for _, j := range s.table.shutDown() {
		j.removeIfFinished()
	}
	s.log.Flush()
}
