package guides

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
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
	t.Run("timeout and retries", func(t *testing.T) {
		scheduler := newScheduler(t)
		_, err := scheduler.Add("report", gocron.CronJob("0 3 * * *", false), report,
			schedule.WithTimeout(10*time.Minute), // for each call
			schedule.WithRetry(3, time.Minute))   // after 1, 2 and 4 minutes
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

func strictReport(ctx context.Context, _ schedule.Tick) error {
	err := buildReport(ctx)
	if errors.Is(err, errInvalidData) {
		return schedule.Permanent(err) // the run fails immediately
	}
	return err
}

func TestStrictReport(t *testing.T) {
	t.Parallel()
	must(t, strictReport(t.Context(), schedule.Tick{}))
}

func rerunLastFailure(ctx context.Context, client *redlock.Client) error {
	history, err := schedule.ReadHistory(ctx, client, "report")
	if err != nil {
		return err
	}
	for _, tick := range history.Ticks { // newest first
		if tick.Fate == schedule.FateFailed {
			_, err := schedule.Rerun(ctx, client, "report", tick.Tick.At)
			return err // nil means that the run has started
		}
	}
	return nil
}

func TestRerunLastFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*time.Hour + 59*time.Minute)
		var calls atomic.Int32
		failOnce := func(context.Context, schedule.Tick) error {
			if calls.Add(1) == 1 {
				return errInvalidData
			}
			return nil
		}
		client := startReplica(t, redlocktest.Start(t, 3), "web-1", failOnce)
		time.Sleep(2 * time.Minute)

		for range 2 { // the second call finds no failure
			must(t, rerunLastFailure(t.Context(), client))
			time.Sleep(time.Second)
		}
		if got := calls.Load(); got != 2 {
			t.Errorf("got %d calls, want 2", got)
		}
	})
}
