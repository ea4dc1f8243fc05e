package gocronx

import (
	"errors"
	"io"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/redlock"
)

// setting makes an option of gocron that sets a field, as one of a later version might.
func setting[Option any](name string, value any) Option {
	return option[Option](func(target reflect.Value) {
		f := target.FieldByName(name)
		reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(value))
	})
}

// option makes an option of gocron. The type of what it is applied to has no name outside.
func option[Option any](do func(target reflect.Value)) Option {
	return reflect.MakeFunc(reflect.TypeFor[Option](), func(in []reflect.Value) []reflect.Value {
		do(in[0].Elem())
		return []reflect.Value{reflect.Zero(reflect.TypeFor[error]())}
	}).Interface().(Option)
}

func TestAnUnknownOptionOfGocronIsRefused(t *testing.T) {
	t.Parallel()
	panics := func(reflect.Value) { panic("nil map") }
	for name, c := range map[string]struct {
		opt  gocron.SchedulerOption
		says string
	}{
		"of the scheduler": {setting[gocron.SchedulerOption]("startCh", make(chan struct{})),
			"WithGocron: option 1 sets startCh"},
		"of the scheduler, that cannot be tried": {option[gocron.SchedulerOption](panics),
			"WithGocron: option 1"},
		"of jobs": {gocron.WithGlobalJobOptions(gocron.WithTags("x"),
			setting[gocron.JobOption]("lastRun", time.Now())),
			"WithGlobalJobOptions: option 2 sets lastRun"},
		"of jobs, that cannot be tried": {
			gocron.WithGlobalJobOptions(option[gocron.JobOption](panics)),
			"WithGlobalJobOptions: option 1"},
		"of jobs, nil": {gocron.WithGlobalJobOptions(nil), "WithGlobalJobOptions: option 1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := CheckOptions([]gocron.SchedulerOption{c.opt})
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("got %v, want one that matches ErrInvalid and says %q", err, c.says)
			}
			if err != nil && strings.Contains(err.Error(), "nil map") {
				t.Errorf("got %v, want no text of a panic", err)
			}
		})
	}
}

// Everything that leaves the ticks alone may be passed on: monitors, loggers, listeners and limits.
func TestOptionsThatLeaveTheTicksAloneArePassedOn(t *testing.T) {
	t.Parallel()
	// None of their methods is called.
	monitor := struct{ gocron.Monitor }{}
	status := struct{ gocron.MonitorStatus }{}
	lifecycle := struct{ gocron.SchedulerMonitor }{}
	tell := func(uuid.UUID, string) {}
	tellError := func(uuid.UUID, string, error) {}
	err := CheckOptions([]gocron.SchedulerOption{
		gocron.WithLogger(slog.New(slog.NewTextHandler(io.Discard, nil))),
		gocron.WithMonitor(monitor), gocron.WithMonitorStatus(status),
		gocron.WithSchedulerMonitor(lifecycle),
		gocron.WithStopTimeout(time.Second),
		gocron.WithLimitConcurrentJobs(9, gocron.LimitModeReschedule),
		gocron.WithGlobalJobOptions(gocron.WithTags("x"),
			gocron.WithDaylightSavingsTimePolicy(gocron.DaylightSavingsTimeSkip),
			gocron.WithDisabledDistributedJobLocker(false),
			gocron.WithEventListeners(gocron.BeforeJobRuns(tell), gocron.AfterJobRuns(tell),
				gocron.AfterJobRunsWithError(tellError), gocron.AfterLockError(tellError),
				gocron.AfterJobRunsWithPanic(func(uuid.UUID, string, any) {}))),
	})
	if err != nil {
		t.Errorf("got %v, want no error", err)
	}
}
