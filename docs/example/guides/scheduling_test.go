package guides

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

func startJobs(client *redlock.Client) (*schedule.Scheduler, error) {
	scheduler, err := schedule.New(client)
	if err != nil {
		return nil, err
	}
	_, err = scheduler.Add("report", gocron.CronJob("0 3 * * *", false),
		func(ctx context.Context, tick schedule.Tick) error {
			return buildReport(ctx) // runs on one replica, at 03:00 UTC
		})
	if err != nil {
		return nil, err
	}
	scheduler.Start()
	return scheduler, nil
}

func TestStartJobs(t *testing.T) {
	t.Parallel()
	scheduler, err := startJobs(newClient(t, redlocktest.Start(t, 3)))
	must(t, err)
	must(t, scheduler.Shutdown(t.Context()))
}

func TestTheOptionsAreAccepted(t *testing.T) {
	t.Parallel()
	t.Run("catch-up", func(t *testing.T) {
		scheduler := newScheduler(t)
		_, err := scheduler.Add("report", gocron.CronJob("0 3 * * *", false), report,
			schedule.WithCatchUp(1, 12*time.Hour)) // the newest missed tick, up to 12 hours late
		must(t, err)
	})
	t.Run("catch-up after a restart", func(t *testing.T) {
		scheduler := newScheduler(t)
		_, err := scheduler.Add("report", gocron.CronJob("0 3 * * *", false), report,
			schedule.WithCatchUp(1, 12*time.Hour), schedule.WithCatchUpAfterRestart())
		must(t, err)
	})
	t.Run("attempts", func(t *testing.T) {
		scheduler := newScheduler(t)
		_, err := scheduler.Add("report", gocron.CronJob("0 3 * * *", false), report,
			schedule.WithAttempts(3))
		must(t, err)
	})
	t.Run("daylight saving policy", func(t *testing.T) {
		client := newClient(t, redlocktest.Start(t, 3))
		scheduler, err := schedule.New(client, schedule.WithGocron(gocron.WithGlobalJobOptions(
			gocron.WithDaylightSavingsTimePolicy(gocron.DaylightSavingsTimeRunAfterTransition))))
		must(t, err)
		must(t, scheduler.Shutdown(t.Context()))
	})
}

func newGocronScheduler(client *redlock.Client) (gocron.Scheduler, error) {
	locker, err := schedule.NewLocker(client)
	if err != nil {
		return nil, err
	}
	scheduler, err := gocron.NewScheduler(
		gocron.WithDistributedLocker(locker),
		gocron.WithLocation(time.UTC), // the same on all replicas
	)
	if err != nil {
		return nil, err
	}
	_, err = scheduler.NewJob(
		gocron.CronJob("0 3 * * *", false),
		gocron.NewTask(buildReport),
		gocron.WithName("report"), // unique, and the same on all replicas
	)
	if err != nil {
		return nil, err
	}
	return scheduler, locker.Bind(scheduler) // before Start
}

func TestNewGocronScheduler(t *testing.T) {
	t.Parallel()
	scheduler, err := newGocronScheduler(newClient(t, redlocktest.Start(t, 3)))
	must(t, err)
	must(t, scheduler.Shutdown())
}

func printHistory(ctx context.Context, client *redlock.Client) error {
	history, err := schedule.ReadHistory(ctx, client, "report")
	for _, tick := range history.Ticks { // newest first
		fmt.Println(tick) // report at 2026-12-24 03:00:00 UTC: ran on web-2:4711 for 3.1s
	}
	return err
}

func TestPrintHistory(t *testing.T) {
	t.Parallel()
	must(t, printHistory(t.Context(), newClient(t, redlocktest.Start(t, 3))))
}

func retry(ctx context.Context, work func(context.Context) error) error {
	for delay := time.Second; ; delay *= 2 {
		err := work(ctx)
		if err == nil || delay > time.Minute {
			return err
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		}
	}
}

func TestRetry(t *testing.T) {
	t.Parallel()
	errDiskFull := errors.New("disk full")
	for _, tc := range []struct {
		name            string
		failures, calls int
		timeout, took   time.Duration
		want            error
	}{
		{"stops when the work succeeds", 2, 3, time.Hour, 3 * time.Second, nil},
		{"gives up after a minute", 100, 7, time.Hour, 63 * time.Second, errDiskFull},
		{"stops with the context", 100, 3, 5 * time.Second, 5 * time.Second, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), tc.timeout)
			defer cancel()
			calls, start := 0, time.Now()
			err := retry(ctx, func(context.Context) error {
				if calls++; calls <= tc.failures {
					return errDiskFull
				}
				return nil
			})
			took := time.Since(start)
			if !errors.Is(err, tc.want) || calls != tc.calls || took != tc.took {
				t.Errorf("%s: got %v after %d calls and %v, want %v after %d and %v",
					tc.name, err, calls, took, tc.want, tc.calls, tc.took)
			}
		})
	}
}
