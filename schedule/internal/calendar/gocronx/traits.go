package gocronx

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/redlock"
)

// monitorMethods is the number of methods of gocron.SchedulerMonitor that this version knows.
const monitorMethods = 12

// SchedulerTraits says what the options of a user's scheduler have set.
type SchedulerTraits struct {
	Options    []gocron.SchedulerOption // all but WithGlobalJobOptions
	JobOptions []gocron.JobOption       // the arguments of WithGlobalJobOptions

	Location *time.Location
	Clock    clockwork.Clock
	Monitor  gocron.SchedulerMonitor // nil if there is none

	Located    bool // WithLocation, even with time.Local
	Limited    bool // WithLimitConcurrentJobs
	Queues     bool // the same, with LimitModeWait
	OwnLocker  bool // WithDistributedLocker
	OwnElector bool // WithDistributedElector
}

// ReadScheduler returns the traits of a scheduler with the given options. If gocron rejects an
// option, the error is gocron's own. Any other error matches redlock.ErrInvalid.
func ReadScheduler(opts []gocron.SchedulerOption) (SchedulerTraits, error) {
	if reflect.TypeFor[gocron.SchedulerMonitor]().NumMethod() != monitorMethods {
		return SchedulerTraits{}, versionError("its SchedulerMonitor has other methods")
	}
	for i, opt := range opts {
		_, err := apply(reflect.ValueOf(opt))
		if refusal := errors.Unwrap(err); refusal != nil {
			return SchedulerTraits{}, refusal
		}
		if err != nil {
			return SchedulerTraits{}, fmt.Errorf("%w: option %d %w", redlock.ErrInvalid, i+1, err)
		}
	}
	r := &fieldReader{target: applyAll(opts)}
	r.requireKnown(schedulerFields)
	t := SchedulerTraits{
		Options:    without(opts, "globalJobOptions"),
		JobOptions: read[[]gocron.JobOption](r, "globalJobOptions"),
		Location:   cmp.Or(read[*time.Location](r, "location"), time.Local),
		Clock:      read[clockwork.Clock](r, "exec.clock"),
		Monitor:    read[gocron.SchedulerMonitor](r, "schedulerMonitor"),
		Located:    r.isSet("location"),
		Limited:    r.isSet("exec.limitMode"),
		OwnLocker:  r.isSet("exec.locker"),
		OwnElector: r.isSet("exec.elector"),
	}
	t.Queues = t.Limited && read[gocron.LimitMode](r, "exec.limitMode.mode") == gocron.LimitModeWait
	if t.Clock == nil {
		t.Clock = clockwork.NewRealClock()
	}
	return t, r.err
}

// JobTraits says what the definition, the task and the options of a job have set.
type JobTraits struct {
	ID       uuid.UUID
	Name     string
	Tags     []string
	Schedule gocron.JobSchedule

	Context context.Context // the argument of WithContext, or nil
	Task    Task

	Start     time.Time        // the start time, or zero
	Stop      time.Time        // the stop time, or zero
	Singleton gocron.LimitMode // the argument of WithSingletonMode, or 0

	DSTPolicy gocron.DaylightSavingsTimePolicy

	Named          bool // WithName
	AtStart        bool // WithStartImmediately
	StartTime      bool // WithStartDateTime or WithStartDateTimePast
	StartGrace     bool // WithStartAtGrace
	FromCompletion bool // WithIntervalFromCompletion
	LimitedRuns    bool // WithLimitedRuns
	OwnCron        bool // WithCronImplementation
	OwnLocker      bool // WithDistributedJobLocker
	Local          bool // WithDisabledDistributedJobLocker(true)
}

// ReadJob returns the traits of the job that the scheduler's Update would add, or its NewJob if id
// is uuid.Nil. If gocron rejects the job, the error is gocron's own.
func (s SchedulerTraits) ReadJob(
	id uuid.UUID, when gocron.JobDefinition, task gocron.Task, opts []gocron.JobOption,
) (JobTraits, error) {
	var job gocron.Job
	err := WithScratchScheduler(s.Location, s.Clock.Now(), func(scratch gocron.Scheduler) (err error) {
		job, err = AddJob(scratch, id, when, task, opts)
		if err != nil {
			return err
		}
		return scratch.RemoveJob(job.ID()) // or Shutdown would leave a child in the job's context
	})
	if err != nil {
		return JobTraits{}, err
	}
	t, optionsErr := readJobFields(applyAll(opts))
	t.ID = job.ID()
	t.Name = job.Name()
	t.Tags = job.Tags()
	t.Schedule = job.Schedule()
	t.Task, err = readTask(task)
	return t, errors.Join(optionsErr, err)
}

// readJobFields returns the traits that options have set in a job.
func readJobFields(job reflect.Value) (JobTraits, error) {
	r := &fieldReader{target: job}
	t := JobTraits{
		Context:        read[context.Context](r, "parentCtx"),
		Start:          read[time.Time](r, "startTime"),
		Stop:           read[time.Time](r, "stopTime"),
		Singleton:      read[gocron.LimitMode](r, "singletonLimitMode"),
		Named:          r.isSet("name"),
		AtStart:        r.isSet("startImmediately"),
		StartTime:      r.isSet("startTime"),
		StartGrace:     r.isSet("startAtGrace"),
		FromCompletion: r.isSet("intervalFromCompletion"),
		LimitedRuns:    r.isSet("limitRunsTo"),
		OwnCron:        r.isSet("cron"),
		DSTPolicy:      read[gocron.DaylightSavingsTimePolicy](r, "daylightSavingsTimePolicy"),
		OwnLocker:      r.isSet("locker"),
		Local:          r.isSet("disabledLocker"),
	}
	if !t.Local {
		r.requireKnown(jobFields)
	}
	return t, r.err
}

// AddJob calls the scheduler's Update, or its NewJob if id is uuid.Nil.
func AddJob(
	s gocron.Scheduler, id uuid.UUID, when gocron.JobDefinition, task gocron.Task,
	opts []gocron.JobOption,
) (gocron.Job, error) {
	if id == uuid.Nil {
		return s.NewJob(when, task, opts...)
	}
	return s.Update(id, when, task, opts...)
}

// WithoutStartImmediately returns a copy of opts that lacks WithStartImmediately.
func WithoutStartImmediately(opts []gocron.JobOption) []gocron.JobOption {
	return without(opts, "startImmediately")
}

// WithoutStartTime returns a copy of opts that lacks the start time.
func WithoutStartTime(opts []gocron.JobOption) []gocron.JobOption {
	return without(opts, "startTime")
}

// OverridesStartTime reports whether opts have a WithStartImmediately that no start time follows.
func OverridesStartTime(opts []gocron.JobOption) bool {
	for _, opt := range slices.Backward(opts) {
		applied, err := apply(reflect.ValueOf(opt))
		if err == nil && (isSet(applied, "startImmediately") || isSet(applied, "startTime")) {
			return isSet(applied, "startImmediately")
		}
	}
	return false
}

// WithoutSingletonMode returns a copy of opts that lacks WithSingletonMode.
func WithoutSingletonMode(opts []gocron.JobOption) []gocron.JobOption {
	return without(opts, "singletonMode")
}

// An option is one of gocron's options.
type option interface {
	gocron.SchedulerOption | gocron.JobOption
}

// without returns a copy of opts that lacks those that set the field at path.
func without[O option](opts []O, path string) []O {
	return slices.DeleteFunc(slices.Clone(opts), func(opt O) bool {
		applied, err := apply(reflect.ValueOf(opt))
		return err == nil && isSet(applied, path)
	})
}

// applyAll applies valid options to one zero scheduler or job, and returns the resulting struct.
func applyAll[O option](opts []O) reflect.Value {
	target := reflect.New(reflect.TypeFor[O]().In(0).Elem())
	for _, opt := range opts {
		_ = applyTo(target, reflect.ValueOf(opt))
	}
	return target.Elem()
}
