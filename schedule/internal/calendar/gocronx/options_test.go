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

// optionThatSets returns a gocron option that sets a field, as an option of a later version might.
func optionThatSets[Option any](name string, value any) Option {
	return makeOption[Option](func(target reflect.Value) {
		f := target.FieldByName(name)
		reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(value))
	})
}

// makeOption builds a gocron option by reflection, because the type of its argument is unexported.
func makeOption[Option any](do func(target reflect.Value)) Option {
	return reflect.MakeFunc(reflect.TypeFor[Option](), func(in []reflect.Value) []reflect.Value {
		do(in[0].Elem())
		return []reflect.Value{reflect.Zero(reflect.TypeFor[error]())}
	}).Interface().(Option)
}

func TestAnUnknownOptionIsRejected(t *testing.T) {
	t.Parallel()
	panics := func(reflect.Value) { panic("nil map") }
	for name, c := range map[string]struct {
		opt  gocron.SchedulerOption
		want string
	}{
		"scheduler option": {optionThatSets[gocron.SchedulerOption]("startCh", make(chan struct{})),
			"WithGocron: option 1 sets startCh"},
		"scheduler option that panics": {makeOption[gocron.SchedulerOption](panics),
			"WithGocron: option 1"},
		"job option": {gocron.WithGlobalJobOptions(gocron.WithTags("x"),
			optionThatSets[gocron.JobOption]("lastRun", time.Now())),
			"WithGlobalJobOptions: option 2 sets lastRun"},
		"job option that panics": {
			gocron.WithGlobalJobOptions(makeOption[gocron.JobOption](panics)),
			"WithGlobalJobOptions: option 1"},
		"nil job option": {gocron.WithGlobalJobOptions(nil), "WithGlobalJobOptions: option 1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := ReadOptions([]gocron.SchedulerOption{c.opt})
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want an ErrInvalid that contains %q", err, c.want)
			}
			if err != nil && strings.Contains(err.Error(), "nil map") {
				t.Errorf("got %v, want an error without the panic's text", err)
			}
		})
	}
}

// Options that do not affect ticks are accepted: monitors, loggers, listeners and limits.
func TestOptionsThatDoNotAffectTicksAreAccepted(t *testing.T) {
	t.Parallel()
	// None of their methods is called.
	monitor := struct{ gocron.Monitor }{}
	status := struct{ gocron.MonitorStatus }{}
	lifecycle := struct{ gocron.SchedulerMonitor }{}
	listener := func(uuid.UUID, string) {}
	errorListener := func(uuid.UUID, string, error) {}
	_, err := ReadOptions([]gocron.SchedulerOption{
		gocron.WithLogger(slog.New(slog.NewTextHandler(io.Discard, nil))),
		gocron.WithMonitor(monitor), gocron.WithMonitorStatus(status),
		gocron.WithSchedulerMonitor(lifecycle),
		gocron.WithStopTimeout(time.Second),
		gocron.WithLimitConcurrentJobs(9, gocron.LimitModeReschedule),
		gocron.WithGlobalJobOptions(gocron.WithTags("x"),
			gocron.WithDaylightSavingsTimePolicy(gocron.DaylightSavingsTimeSkip),
			gocron.WithDisabledDistributedJobLocker(false),
			gocron.WithEventListeners(gocron.BeforeJobRuns(listener), gocron.AfterJobRuns(listener),
				gocron.AfterJobRunsWithError(errorListener), gocron.AfterLockError(errorListener),
				gocron.AfterJobRunsWithPanic(func(uuid.UUID, string, any) {}))),
	})
	if err != nil {
		t.Errorf("got %v, want no error", err)
	}
}
