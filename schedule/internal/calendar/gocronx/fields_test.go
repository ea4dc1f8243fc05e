package gocronx

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

// These types stand for the private types of a later gocron.
type (
	laterExecutor[L any]  struct{ limitMode L }
	laterScheduler[L any] struct{ exec laterExecutor[L] }
	laterLimit[L, M any]  struct {
		limit L
		mode  M
	}
	laterDefinition struct {
		gocron.JobDefinition
		cache map[string]int
	}
)

// optionOf returns an option that turns its argument into result.
func optionOf[T any](result T) reflect.Value {
	return reflect.ValueOf(func(target *T) error {
		*target = result
		return nil
	})
}

func readLaterLimit[L any](limit L) error {
	return new(Settings).readOption(0, optionOf(laterScheduler[L]{laterExecutor[L]{limit}}))
}

func TestAChangedFieldOfGocronIsAnError(t *testing.T) {
	t.Parallel()
	var s Settings
	definition := laterDefinition{gocron.CronJob("@daily", false), map[string]int{}}
	_, _, crontabErr := CrontabOf(definition)
	for _, c := range []struct {
		err  error
		want string
	}{
		{readLaterLimit(&struct{ most uint }{3}), "no field exec.limitMode.limit"},
		{readLaterLimit(&struct{ limit uint }{3}), "no field exec.limitMode.mode"},
		{readLaterLimit(3), "no field exec.limitMode.limit"},
		{readLaterLimit(&laterLimit[int, gocron.LimitMode]{3, 1}), "limit has the type int, not uint"},
		{readLaterLimit(&laterLimit[uint, string]{3, "wait"}), "mode has the type string"},
		{s.readOption(0, optionOf(struct{ limiter int }{3})), "sets limiter"},
		{s.readOption(0, optionOf(struct{ globalJobOptions int }{1})), "Options has the type int"},
		{s.readJobOption(0, optionOf(struct{ dst int }{1})), "sets dst"},
		{s.readJobOption(0, optionOf(struct{ daylightSavingsTimePolicy string }{"skip"})),
			"Policy has the type string"},
		{crontabErr, "the arguments of CronJob"},
		{checkDigestOf(definition), "cannot be compared"},
	} {
		if !errors.Is(c.err, redlock.ErrInvalid) || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("got %v, want an ErrInvalid that contains %q", c.err, c.want)
		}
	}
}

func TestThisVersionOfGocronCanBeRead(t *testing.T) {
	t.Parallel()
	want := Settings{Limit: 7, DSTPolicy: gocron.DaylightSavingsTimeSkip}
	got, err := ReadOptions([]gocron.SchedulerOption{
		gocron.WithLimitConcurrentJobs(2, gocron.LimitModeReschedule),
		gocron.WithLimitConcurrentJobs(7, gocron.LimitModeReschedule),
		gocron.WithGlobalJobOptions(gocron.WithDaylightSavingsTimePolicy(want.DSTPolicy)),
	})
	if err := errors.Join(err, CheckDigest()); got != want || err != nil {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
	for _, text := range []string{"0 0 L * *", "", "TZ=Nowhere * * * * * *"} {
		for _, seconds := range []bool{false, true} {
			gotText, gotSeconds, err := CrontabOf(gocron.CronJob(text, seconds))
			if gotText != text || gotSeconds != seconds || err != nil {
				t.Errorf("got %q, %v and %v, want %q and %v", gotText, gotSeconds, err, text, seconds)
			}
		}
	}
}

func TestJobTraitsOfAnotherGocronAreAnError(t *testing.T) {
	t.Parallel()
	renamed := &struct{ parentContext any }{parentContext: t.Context()}
	_, err := readJobFields(reflect.ValueOf(renamed).Elem())
	if err == nil || !strings.Contains(err.Error(), "not supported: it has no field parentCtx") {
		t.Errorf("got %v, want an error that names the missing field", err)
	}
	r := &fieldReader{target: reflect.ValueOf(renamed).Elem()}
	r.requireKnown(jobFields)
	if r.err == nil || !strings.Contains(r.err.Error(), "unknown field parentContext") {
		t.Errorf("got %v, want an error that names the unknown field", r.err)
	}
}
