// Command benchreplica is one replica of a service for "make bench SUITE=schedulers". It runs one
// job every second with the given library, and shuts down gracefully on SIGTERM or when its
// input is closed.
//
//	benchreplica quorumlock|once|gocron|river|dbos FIRST-TICK RUN-TIME
//
// FIRST-TICK is an RFC 3339 time. QUORUMLOCK_BENCH_REDIS holds the Redis addresses, separated by
// commas, and QUORUMLOCK_BENCH_POSTGRES the PostgreSQL URL. QUORUMLOCK_BENCH_VARIANT may be
// short-ttl or overlap, to change the options of quorumlock. Each line of output is an event of
// bench/internal/schedulers.
//
// The libraries redis-lock, newscheduler, repeat and elector instead run the gocron program of
// program.go. They ignore FIRST-TICK, and their variant is crontab or interval.
//
// The program is outside ./bench so that the tests of the benchmark do not compile River.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	redislock "github.com/go-co-op/gocron-redis-lock/v2"
	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/schedule"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "benchreplica:", err)
		os.Exit(1)
	}
}

// A store has the addresses of the servers that a library needs.
type store struct{ redis, postgres string }

// A startFunc starts a library's scheduler. stop is that library's graceful shutdown.
type startFunc func(ctx context.Context, s store, j job) (stop func() error, err error)

func run(ctx context.Context, args []string) error {
	libraries := map[string]startFunc{
		"quorumlock": startQuorumlock, "once": startOnce, "gocron": startGocron, "river": startRiver,
		"dbos": startDBOS, "redis-lock": startOnRedisLock, "newscheduler": onNewScheduler(),
		"repeat": onNewScheduler(schedule.RepeatUnfinished(true)), "elector": startOnElector,
	}
	s := store{os.Getenv("QUORUMLOCK_BENCH_REDIS"), os.Getenv("QUORUMLOCK_BENCH_POSTGRES")}
	if len(args) != 3 || libraries[args[0]] == nil || s == (store{}) {
		return errors.New(`this program is started by "make bench SUITE=schedulers"`)
	}
	first, firstErr := time.Parse(time.RFC3339, args[1])
	runTime, runTimeErr := time.ParseDuration(args[2])
	if err := errors.Join(firstErr, runTimeErr); err != nil {
		return err
	}
	stop, err := libraries[args[0]](ctx, s, job{first, runTime})
	if err != nil {
		return err
	}
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	emit("ready", time.Now(), 0)
	err = awaitShutdown(terminated)
	return errors.Join(err, stop())
}

// awaitShutdown waits for a signal or the end of the input. It returns an error if reading fails.
func awaitShutdown(signals <-chan os.Signal) error {
	inputEnded := make(chan error, 1)
	go func() { // ends with the input or the process
		_, err := io.Copy(io.Discard, os.Stdin)
		inputEnded <- err
	}()
	select {
	case <-signals:
		return nil
	case err := <-inputEnded:
		return err
	}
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

func newRedisLockScheduler(s store) (gocron.Scheduler, error) {
	locker, err := redislock.NewRedisLocker(redis.NewClient(&redis.Options{Addr: s.redis}),
		redislock.WithTries(1))
	if err != nil {
		return nil, err
	}
	return gocron.NewScheduler(gocron.WithDistributedLocker(locker))
}

func startGocron(_ context.Context, s store, j job) (func() error, error) {
	scheduler, err := newRedisLockScheduler(s)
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
