// Command benchreplica is one replica of a service for "make bench SUITE=schedulers". It runs one
// job every second with the given library, and shuts down gracefully when its input is closed.
//
//	benchreplica quorumlock|gocron|river FIRST-TICK RUN-TIME
//
// FIRST-TICK is an RFC 3339 time. QUORUMLOCK_BENCH_STORE holds the Redis addresses, separated by
// commas, or the PostgreSQL URL. Each line of output is an event of bench/internal/schedulers.
//
// The program is outside ./bench so that the tests of the benchmark do not compile River.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	redislock "github.com/go-co-op/gocron-redis-lock/v2"
	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "benchreplica:", err)
		os.Exit(1)
	}
}

// A startFunc starts a library's scheduler. stop waits for the run in progress.
type startFunc func(ctx context.Context, store string, j job) (stop func() error, err error)

func run(ctx context.Context, args []string) error {
	libraries := map[string]startFunc{
		"quorumlock": startQuorumlock, "gocron": startGocron, "river": startRiver,
	}
	store := os.Getenv("QUORUMLOCK_BENCH_STORE")
	if len(args) != 3 || libraries[args[0]] == nil || store == "" {
		return errors.New(`this program is started by "make bench SUITE=schedulers"`)
	}
	first, firstErr := time.Parse(time.RFC3339, args[1])
	runTime, runTimeErr := time.ParseDuration(args[2])
	if err := errors.Join(firstErr, runTimeErr); err != nil {
		return err
	}
	stop, err := libraries[args[0]](ctx, store, job{first, runTime})
	if err != nil {
		return err
	}
	emit("ready", time.Now(), 0)
	_, err = io.Copy(io.Discard, os.Stdin)
	return errors.Join(err, stop())
}

// emit prints an event. The Unix time in seconds identifies the tick.
func emit(kind string, tick time.Time, value int64) { fmt.Println(kind, tick.Unix(), value) }

// A job is due at first, and then every second.
type job struct {
	first   time.Time
	runTime time.Duration
}

// Next returns the first scheduled time after t.
func (j job) Next(t time.Time) time.Time {
	return j.first.Add(t.Sub(j.first).Truncate(time.Second) + time.Second)
}

func (j job) run(tick time.Time) {
	emit("start", tick, int64(time.Since(tick)))
	time.Sleep(j.runTime)
	emit("end", tick, 0)
}

func startQuorumlock(ctx context.Context, store string, j job) (func() error, error) {
	client, err := redlock.New(redlock.Config{Addrs: strings.Split(store, ","),
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	scheduler, err := schedule.New(client, schedule.WithObserver(&schedule.Observer{
		Missed: func(e schedule.TickEvent) { emit("report", e.Tick.At, int64(e.Earlier)) },
		Skipped: func(e schedule.TickEvent) {
			if errors.Is(e.Err, schedule.ErrTickOverlap) {
				emit("report", e.Tick.At, 0)
			}
		},
	}))
	if err != nil {
		return nil, err
	}
	// An interval of 1s would be due at whole seconds only, so list the times instead.
	times := make([]time.Time, 300)
	for i := range times {
		times[i] = j.first.Add(time.Duration(i) * time.Second)
	}
	_, err = scheduler.Add("job", gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(times...)),
		func(_ context.Context, tick schedule.Tick) error { j.run(tick.At); return nil })
	if err != nil {
		return nil, err
	}
	scheduler.Start()
	return func() error { return errors.Join(scheduler.Shutdown(ctx), client.Close()) }, nil
}

func startGocron(_ context.Context, store string, j job) (func() error, error) {
	locker, err := redislock.NewRedisLocker(redis.NewClient(&redis.Options{Addr: store}),
		redislock.WithTries(1))
	if err != nil {
		return nil, err
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker))
	if err != nil {
		return nil, err
	}
	// gocron does not pass the scheduled time. A run starts within 0.4 s of it, or the lock fails.
	task := gocron.NewTask(func() { j.run(j.Next(time.Now().Add(-900 * time.Millisecond))) })
	_, err = scheduler.NewJob(gocron.DurationJob(time.Second), task, gocron.WithName("job"),
		gocron.WithStartAt(gocron.WithStartDateTimePast(j.first)))
	if err != nil {
		return nil, err
	}
	scheduler.Start()
	return scheduler.Shutdown, nil
}
