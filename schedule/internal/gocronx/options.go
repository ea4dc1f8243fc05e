package gocronx

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/go-co-op/gocron/v2"
)

// An option of gocron is a function that sets fields of an unexported type. To find out what it
// does, we call it with an empty value and look which fields are set. The lists below have all
// fields that the options of gocron 2.21 to 2.23 set. An option that sets another one is newer, and
// nobody has looked yet whether it changes which ticks there are. So it is refused.

// allowed stands for a field that may be set.
const allowed = ""

// schedulerFields are the fields of gocron's scheduler, each with why options must not set it.
var schedulerFields = map[string]string{
	"exec.clock":         "WithClock: the clocks of the nodes say when a tick is due",
	"exec.elector":       "WithDistributedElector: every tick has its own winner",
	"exec.limitMode":     allowed, // if it does not wait, see checkGocron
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

// jobFields are the fields of gocron's jobs, each with why global options must not set it.
var jobFields = map[string]string{
	"afterJobRuns":          allowed,
	"afterJobRunsWithError": allowed,
	"afterJobRunsWithPanic": allowed,
	"afterLockError":        allowed,
	"beforeJobRuns":         allowed,
	"beforeJobRunsSkipIfBeforeFuncErrors": "BeforeJobRunsSkipIfBeforeFuncErrors:" +
		" the tick is on record as run by then",
	"cron":                      "WithCronImplementation: cannot be compared between replicas",
	"daylightSavingsTimePolicy": allowed,
	"disabledLocker":            "WithDisabledDistributedJobLocker: every job needs its locker",
	"id":                        "WithIdentifier: would be the same for all jobs",
	"intervalFromCompletion":    "WithIntervalFromCompletion: instants would depend on the run",
	"limitRunsTo":               "WithLimitedRuns: counts the runs of one replica only",
	"locker":                    "WithDistributedJobLocker: every job has its own locker",
	"name":                      "WithName: would be the same for all jobs",
	"parentCtx":                 "WithContext: runs have contexts of their own",
	"singletonLimitMode":        allowed, // is never set without singletonMode
	"singletonMode":             "WithSingletonMode: use WithOverlap",
	"startAtGrace":              "WithStartAtGrace: use WithGrace",
	"startImmediately":          "WithStartImmediately: use RunNow",
	"startTime":                 "WithStartAt: use the option of this package",
	"stopTime":                  "WithStopAt: use the option of this package",
	"tags":                      allowed,
}

// CheckOptions refuses options that would change which ticks there are, or who runs them.
func CheckOptions(opts []gocron.SchedulerOption) error {
	var faults []error
	for i, opt := range opts {
		set, err := apply(reflect.ValueOf(opt))
		if err != nil {
			faults = append(faults, Invalid("WithGocron: option %d %v", i+1, err))
			continue
		}
		faults = append(faults, checkFields("WithGocron", i, set, schedulerFields))
		if limit := field(set, "exec.limitMode"); limit.IsValid() && !limit.IsNil() && waits(limit) {
			faults = append(faults, Invalid("WithGocron: WithLimitConcurrentJobs in wait mode:"+
				" queued runs lose their instant"))
		}
		faults = append(faults, checkGlobal(globalOptions(set)))
	}
	return errors.Join(faults...)
}

func waits(limit reflect.Value) bool {
	mode := limit.Elem().FieldByName("mode")
	return !mode.CanInt() || gocron.LimitMode(mode.Int()) != gocron.LimitModeReschedule
}

// HasLimit reports whether gocron may only run so many jobs at once.
func HasLimit(opts []gocron.SchedulerOption) bool {
	return slices.ContainsFunc(opts, func(opt gocron.SchedulerOption) bool {
		scheduler, _ := apply(reflect.ValueOf(opt))
		limit := field(scheduler, "exec.limitMode")
		return limit.IsValid() && !limit.IsNil()
	})
}

// GlobalDSTPolicy returns what the options say about times of day that do not exist in a night in
// spring. None of them may be one that checkGocron refuses.
func GlobalDSTPolicy(opts []gocron.SchedulerOption) gocron.DaylightSavingsTimePolicy {
	policy := gocron.DaylightSavingsTimeDefault
	for _, opt := range opts {
		scheduler, _ := apply(reflect.ValueOf(opt))
		for _, global := range globalOptions(scheduler) {
			job, _ := apply(global)
			if f := field(job, "daylightSavingsTimePolicy"); f.IsValid() && !f.IsZero() {
				policy = gocron.DaylightSavingsTimePolicy(f.Int())
			}
		}
	}
	return policy
}

// globalOptions returns the options for all jobs that were given to a scheduler.
func globalOptions(scheduler reflect.Value) (opts []reflect.Value) {
	all := field(scheduler, "globalJobOptions")
	if !all.IsValid() {
		return nil
	}
	for i := range all.Len() {
		// What was read from an unexported field cannot be called as it is.
		opt := all.Index(i)
		opts = append(opts, reflect.NewAt(opt.Type(), opt.Addr().UnsafePointer()).Elem())
	}
	return opts
}

// checkGlobal refuses options for all jobs.
func checkGlobal(opts []reflect.Value) error {
	const name = "WithGocron: WithGlobalJobOptions"
	var faults []error
	for i, opt := range opts {
		set, err := apply(opt)
		if err != nil {
			faults = append(faults, Invalid("%s: option %d %v", name, i+1, err))
			continue
		}
		faults = append(faults, checkFields(name, i, set, jobFields))
	}
	return errors.Join(faults...)
}

// checkFields refuses what option i sets, unless it is allowed.
func checkFields(name string, i int, set reflect.Value, fields map[string]string) error {
	var faults []error
	for _, path := range setFields(set) {
		switch why, known := fields[path]; {
		case !known:
			faults = append(faults, Invalid("%s: option %d sets %s, and this version of quorumlock"+
				" does not know what that does to ticks: leave it out", name, i+1, path))
		case why != allowed:
			faults = append(faults, Invalid("%s: %s", name, why))
		}
	}
	return errors.Join(faults...)
}

// setFields returns the paths, such as "exec.clock", of all fields that are not zero.
func setFields(v reflect.Value) (paths []string) {
	for i := range v.NumField() {
		f, name := v.Field(i), v.Type().Field(i).Name
		switch {
		case f.IsZero():
		case f.Kind() == reflect.Struct && f.Type().PkgPath() == v.Type().PkgPath():
			for _, path := range setFields(f) {
				paths = append(paths, name+"."+path)
			}
		default:
			paths = append(paths, name)
		}
	}
	return paths
}

// apply applies an option to an empty scheduler or job, and returns that.
func apply(opt reflect.Value) (set reflect.Value, err error) {
	if opt.IsNil() {
		return set, errors.New("is nil")
	}
	defer func() {
		if recover() != nil {
			err = errors.New("has a nil in it, or is one that this version of quorumlock does not know")
		}
	}()
	target := reflect.New(opt.Type().In(0).Elem())
	in := []reflect.Value{target}
	for i := 1; i < opt.Type().NumIn(); i++ { // options of jobs are also told the time
		in = append(in, reflect.Zero(opt.Type().In(i)))
	}
	if err, _ := opt.Call(in)[0].Interface().(error); err != nil {
		return set, fmt.Errorf("is refused: %w", err)
	}
	return target.Elem(), nil
}

// field returns the field at a path such as "a.b". The result is not valid if there is none, as may
// be in another version of gocron.
func field(v reflect.Value, path string) reflect.Value {
	for name := range strings.SplitSeq(path, ".") {
		if v = v.FieldByName(name); !v.IsValid() {
			return v
		}
	}
	return v
}
