package gocronx

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// A gocron option is a function that sets fields of an unexported type. To learn what an option
// does, we apply it to a zero value and see which fields it has set. The tables below list every
// field that the options of gocron 2.23 set. An option that sets any other field comes from
// a newer version. Its effect on ticks is unknown, so it is rejected.

// StartupAdvice ends the errors for a job that should run at startup.
const StartupAdvice = "for one run in each deploy, call Trigger once;" +
	" RunNow after Start runs the job on each replica"

// allowed marks a field that an option may set.
const allowed = ""

// schedulerFields maps each field of gocron's scheduler to the reason why options must not set it.
var schedulerFields = map[string]string{
	"exec.clock":         "WithClock: the nodes' clocks decide when a tick is due",
	"exec.elector":       "WithDistributedElector: every tick has its own winner",
	"exec.limitMode":     allowed, // readLimit still rejects wait mode
	"exec.locker":        "WithDistributedLocker: every job has its own locker",
	"exec.logger":        allowed,
	"exec.monitor":       allowed,
	"exec.monitorStatus": allowed,
	"exec.stopTimeout":   allowed,
	"globalJobOptions":   allowed, // if jobFields allows them
	"location":           "WithLocation: use the option of this package",
	"logger":             allowed,
	"schedulerMonitor":   allowed,
}

// jobFields maps each field of a gocron job to the reason why global options must not set it.
var jobFields = map[string]string{
	"afterJobRuns":          allowed,
	"afterJobRunsWithError": allowed,
	"afterJobRunsWithPanic": allowed,
	"afterLockError":        allowed,
	"beforeJobRuns":         allowed,
	"beforeJobRunsSkipIfBeforeFuncErrors": "BeforeJobRunsSkipIfBeforeFuncErrors:" +
		" the tick is already recorded as run by then",
	"cron":                      "WithCronImplementation: cannot be compared between replicas",
	"daylightSavingsTimePolicy": allowed,
	"disabledLocker":            "WithDisabledDistributedJobLocker: every job needs its locker",
	"id":                        "WithIdentifier: would be the same for all jobs",
	"intervalFromCompletion":    "WithIntervalFromCompletion: scheduled times would depend on the run",
	"limitRunsTo":               "WithLimitedRuns: counts the runs of one replica only",
	"locker":                    "WithDistributedJobLocker: every job has its own locker",
	"name":                      "WithName: would be the same for all jobs",
	"parentCtx":                 "WithContext: each run has its own context",
	"singletonLimitMode":        allowed, // never set without singletonMode
	"singletonMode":             "WithSingletonMode: use WithOverlap",
	"startAtGrace":              "WithStartAtGrace: use WithGrace",
	"startImmediately":          "WithStartImmediately: " + StartupAdvice,
	"startTime":                 "WithStartAt: use the option of this package",
	"stopTime":                  "WithStopAt: use the option of this package",
	"tags":                      allowed,
}

// Settings holds what a Scheduler must know of gocron's options. gocron's API does not show it.
type Settings struct {
	Limit     int                              // of concurrent jobs; 0 if there is none
	DSTPolicy gocron.DaylightSavingsTimePolicy // of all jobs
}

// ReadOptions returns the Settings of the options. Of several limits the last counts, as in gocron.
// It rejects options that would change which ticks exist or which replica runs them, and those
// that it cannot read.
func ReadOptions(opts []gocron.SchedulerOption) (Settings, error) {
	var s Settings
	var errs []error
	for i, opt := range opts {
		errs = append(errs, s.readOption(i, reflect.ValueOf(opt)))
	}
	return s, errors.Join(errs...)
}

// readOption checks and reads option i. If gocron has renamed a field that the option sets,
// checkFields rejects the new name.
func (s *Settings) readOption(i int, opt reflect.Value) error {
	scheduler, err := apply(opt)
	if err != nil {
		return validate.Errorf("WithGocron: option %d %v", i+1, err)
	}
	errs := []error{checkFields("WithGocron", i, scheduler, schedulerFields)}
	if isSet(scheduler, "exec.limitMode") {
		errs = append(errs, s.readLimit(scheduler))
	}
	if isSet(scheduler, "globalJobOptions") {
		errs = append(errs, s.readJobOptions(scheduler))
	}
	return errors.Join(errs...)
}

// readLimit reads the arguments of WithLimitConcurrentJobs.
func (s *Settings) readLimit(scheduler reflect.Value) error {
	limit, limitErr := field[uint](scheduler, "exec.limitMode.limit")
	mode, modeErr := field[gocron.LimitMode](scheduler, "exec.limitMode.mode")
	if err := cmp.Or(limitErr, modeErr); err != nil {
		return fmt.Errorf("WithGocron: WithLimitConcurrentJobs: %w", err)
	}
	s.Limit = int(min(limit, math.MaxInt32))
	if mode != gocron.LimitModeReschedule {
		return validate.Errorf("WithGocron: WithLimitConcurrentJobs in wait mode:" +
			" queued runs lose their scheduled time")
	}
	return nil
}

// globalOptions names WithGlobalJobOptions in errors.
const globalOptions = "WithGocron: WithGlobalJobOptions"

// readJobOptions checks and reads the arguments of WithGlobalJobOptions.
func (s *Settings) readJobOptions(scheduler reflect.Value) error {
	opts, err := field[[]gocron.JobOption](scheduler, "globalJobOptions")
	if err != nil {
		return fmt.Errorf("%s: %w", globalOptions, err)
	}
	var errs []error
	for i, opt := range opts {
		errs = append(errs, s.readJobOption(i, reflect.ValueOf(opt)))
	}
	return errors.Join(errs...)
}

// readJobOption is like readOption, for an argument of WithGlobalJobOptions.
func (s *Settings) readJobOption(i int, opt reflect.Value) error {
	const dstPolicy = "daylightSavingsTimePolicy"
	job, err := apply(opt)
	if err != nil {
		return validate.Errorf("%s: option %d %v", globalOptions, i+1, err)
	}
	if isSet(job, dstPolicy) {
		s.DSTPolicy, err = field[gocron.DaylightSavingsTimePolicy](job, dstPolicy)
		if err != nil {
			return fmt.Errorf("%s: %w", globalOptions, err)
		}
	}
	return checkFields(globalOptions, i, job, jobFields)
}

// checkFields returns an error for each field that option i has set and that is not allowed.
func checkFields(name string, i int, applied reflect.Value, fields map[string]string) error {
	var errs []error
	for _, path := range setFields(applied) {
		switch reason, known := fields[path]; {
		case !known:
			errs = append(errs, validate.Errorf(
				"%s: option %d sets %s, and this version of quorumlock"+
					" does not know how that affects ticks: remove the option", name, i+1, path))
		case reason != allowed:
			errs = append(errs, validate.Errorf("%s: %s", name, reason))
		}
	}
	return errors.Join(errs...)
}

// apply applies an option to a zero scheduler or job, and returns the resulting struct. Its error
// wraps another only if gocron has refused the option.
func apply(opt reflect.Value) (applied reflect.Value, err error) {
	if opt.IsNil() {
		return applied, errors.New("is nil")
	}
	defer func() {
		if recover() != nil {
			err = errors.New("contains a nil, or is unknown to this version of quorumlock")
		}
	}()
	target := reflect.New(opt.Type().In(0).Elem())
	if err := applyTo(target, opt); err != nil {
		return applied, fmt.Errorf("is refused: %w", err)
	}
	return target.Elem(), nil
}

// applyTo calls an option with a pointer to a scheduler or job.
func applyTo(target, opt reflect.Value) error {
	in := []reflect.Value{target}
	for i := 1; i < opt.Type().NumIn(); i++ { // job options also take the current time
		in = append(in, reflect.Zero(opt.Type().In(i)))
	}
	err, _ := opt.Call(in)[0].Interface().(error)
	return err
}
