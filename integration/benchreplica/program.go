package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// This file has one gocron program, on gocron-redis-lock, Locker.NewScheduler and an Elector.

// programPeriod is the same as in bench/internal/schedulers.
const (
	programPeriod  = 30 * time.Second
	programCrontab = "*/30 * * * * *"
)

// emitPeriod is like emit, but the number of the period since the Unix epoch identifies the tick.
func emitPeriod(kind string, at time.Time, value int64) {
	emit(kind, time.Unix(at.UnixNano()/int64(programPeriod), 0), value)
}

func startOnRedisLock(_ context.Context, s store, j job) (func() error, error) {
	scheduler, err := newRedisLockScheduler(s)
	if err != nil {
		return nil, err
	}
	return scheduler.Shutdown, startProgram(scheduler, j)
}

// onNewScheduler returns a startFunc for the program with the given options.
func onNewScheduler(options ...gocron.JobOption) startFunc {
	return func(_ context.Context, s store, j job) (func() error, error) {
		client, err := newClient(s)
		if err != nil {
			return nil, err
		}
		locker, err := schedule.NewLocker(client, schedule.WithMissed(emitMissed),
			schedule.WithLockerObserver(&schedule.Observer{Skipped: emitSkipped}))
		if err != nil {
			return nil, err
		}
		scheduler, err := locker.NewScheduler(gocron.WithLocation(time.UTC),
			gocron.WithGlobalJobOptions(options...))
		if err != nil {
			return nil, err
		}
		stop := func() error { return errors.Join(scheduler.Shutdown(), client.Close()) }
		return stop, startProgram(scheduler, j)
	}
}

func emitMissed(e schedule.TickEvent) { emitPeriod("report", e.Tick.At, int64(e.Earlier)) }

// emitSkipped ignores a tick that another replica has taken, or may still take.
func emitSkipped(e schedule.TickEvent) {
	if errors.Is(e.Err, schedule.ErrTickOverlap) {
		emitPeriod("skip", e.Tick.At, 0)
	}
}

func startOnElector(_ context.Context, s store, j job) (func() error, error) {
	client, err := newClient(s)
	if err != nil {
		return nil, err
	}
	elector, err := schedule.NewElector(client, "cron")
	if err != nil {
		return nil, err
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		return nil, err
	}
	stop := func() error {
		err := scheduler.Shutdown()
		_ = elector.Close() // a lease that is not released expires, and the table shows the cost
		return errors.Join(err, client.Close())
	}
	return stop, startProgram(scheduler, j)
}

func newClient(s store) (*redlock.Client, error) {
	return redlock.New(redlock.Config{Addrs: strings.Split(s.redis, ","),
		Logger: slog.New(slog.DiscardHandler)})
}

func startProgram(scheduler gocron.Scheduler, j job) error {
	when := gocron.CronJob(programCrontab, true)
	if os.Getenv("QUORUMLOCK_BENCH_VARIANT") == "interval" {
		when = gocron.DurationJob(programPeriod)
	}
	if _, err := scheduler.NewJob(when, gocron.NewTask(j.task), gocron.WithName("job")); err != nil {
		return err
	}
	scheduler.Start()
	return nil
}

// task counts for its tick or, if it has none, for the period in which it starts.
func (j job) task(ctx context.Context) error {
	at := time.Now()
	if tick, ok := schedule.TickFromContext(ctx); ok {
		at = tick.At
	}
	emitPeriod("start", at, 0)
	select {
	case <-time.After(j.runTime):
		emitPeriod("end", at, 0)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
