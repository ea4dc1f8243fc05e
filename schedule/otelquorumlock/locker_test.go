package otelquorumlock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"go.opentelemetry.io/otel/codes"

	"github.com/quorumlock/quorumlock/schedule"
)

// gocronReplica is like replica, on Locker.NewScheduler. It follows the recipe of Telemetry.Run.
func (f *fixture) gocronReplica(run runFunc) gocron.Scheduler {
	locker, err := schedule.NewLocker(f.client(), schedule.WithLockerObserver(f.telemetry.Ticks()))
	f.must(err)
	s, err := locker.NewScheduler(gocron.WithLocation(time.UTC))
	f.must(err)
	task := gocron.NewTask(func(ctx context.Context) error {
		tick, _ := schedule.TickFromContext(ctx)
		return f.telemetry.Run(run)(ctx, tick)
	})
	_, err = s.NewJob(gocron.DurationJob(time.Minute), task, gocron.WithName("report"))
	f.must(err)
	s.Start()
	f.Cleanup(func() { f.must(s.Shutdown()) })
	return s
}

func TestARunOfNewSchedulerIsMeasuredAndTracedOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		for range 3 {
			f.gocronReplica(takes(5*time.Second, errors.New("the bank is closed")))
		}
		synctest.Sleep(32 * time.Second)
		f.want(series{"tick.active{job.name=report}": 1, "tick.delay.count{}": 1})
		synctest.Sleep(40 * time.Second)
		f.want(series{"tick.active{job.name=report}": 0,
			"tick.duration.count{error.type=_OTHER,job.name=report}": 1,
			"tick.duration.sum{error.type=_OTHER,job.name=report}":   5})
		f.wantNo("tick.skipped")
		f.wantNo("tick.missed")
		root := f.span("tick report")
		if got := root.Status(); got.Code != codes.Error || got.Description != "the bank is closed" {
			f.Errorf("got the status %+v, want the task's error", got)
		}
		if got := f.span("claim report").Parent(); !got.Equal(root.SpanContext()) {
			f.Errorf("got the claim's parent %v, want %v", got.SpanID(), root.SpanContext().SpanID())
		}
	})
}

func TestSkippedInterruptedAndPausedTicksOfNewSchedulerAreCounted(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		s := f.gocronReplica(func(ctx context.Context, _ schedule.Tick) error {
			<-ctx.Done()
			return ctx.Err()
		})
		synctest.Sleep(2 * time.Minute)
		f.must(s.StopJobs())
		f.must(schedule.Pause(f.Context(), f.client(), "report", ""))
		s.Start()
		synctest.Sleep(time.Minute)
		f.want(series{"tick.active{job.name=report}": 0,
			"tick.skipped{error.type=overlap,job.name=report}": 1,
			"tick.missed{error.type=lost,job.name=report}":     1,
			"tick.paused{job.name=report}":                     1})
	})
}
