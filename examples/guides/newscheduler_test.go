package guides

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

func withOptionalRedis(
	client *redlock.Client, options ...gocron.SchedulerOption,
) (gocron.Scheduler, error) {
	newScheduler := gocron.NewScheduler
	if client != nil { // Redis is configured
		locker, err := schedule.NewLocker(client)
		if err != nil {
			return nil, err
		}
		newScheduler = locker.NewScheduler
	}
	return newScheduler(options...)
}

// startGocron starts a scheduler with a job that is due every minute. client may be nil.
func startGocron(
	t *testing.T, client *redlock.Client, task gocron.Task, options ...gocron.SchedulerOption,
) gocron.Scheduler {
	scheduler, err := withOptionalRedis(client, append(options, gocron.WithLocation(time.UTC))...)
	check(t, err)
	_, err = scheduler.NewJob(gocron.DurationJob(time.Minute), task, gocron.WithName("report"))
	check(t, err)
	scheduler.Start()
	return scheduler
}

func TestAProgramRunsWithoutRedis(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ran := make(chan struct{})
		scheduler := startGocron(t, nil, gocron.NewTask(func() { close(ran) }))
		<-ran
		check(t, scheduler.Shutdown())
	})
}

func TestLocalJobsFollowAFakeClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		clock := clockwork.NewFakeClock()
		local := gocron.WithGlobalJobOptions(gocron.WithDisabledDistributedJobLocker(true))
		scheduler := startGocron(t, newClient(t, redlocktest.Start(t, 1)),
			gocron.NewTask(func() { runs.Add(1) }), gocron.WithClock(clock), local)
		synctest.Wait()
		clock.Advance(time.Minute)
		synctest.Wait()
		if got := runs.Load(); got != 1 {
			t.Errorf("got %d runs, want 1", got)
		}
		check(t, scheduler.Shutdown())
	})
}

func TestAListenerTellsAFaultFromAnotherReplicasRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var faults atomic.Int32
		listener := gocron.AfterLockError(func(_ uuid.UUID, job string, err error) {
			if !errors.Is(err, schedule.ErrTickTaken) {
				faults.Add(1)
			}
		})
		nodes := redlocktest.Start(t, 1)
		for range 2 {
			scheduler := startGocron(t, newClient(t, nodes), gocron.NewTask(buildReport),
				gocron.WithGlobalJobOptions(gocron.WithEventListeners(listener)))
			defer func() { check(t, scheduler.Shutdown()) }()
		}
		time.Sleep(90 * time.Second)
		if got := faults.Load(); got != 0 {
			t.Errorf("got %d faults with a healthy node, want 0", got)
		}
		nodes.Node(0).Cut()
		time.Sleep(80 * time.Second)
		if got := faults.Load(); got != 2 {
			t.Errorf("got %d faults in an outage, want one on each of 2 replicas", got)
		}
	})
}

func finishingTask(buildReport taskFunc) gocron.Task {
	task := gocron.NewTask(func(ctx context.Context) error {
		return buildReport(context.WithoutCancel(ctx))
	})
	return task
}

func TestATaskCanFinishDuringShutdown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		started := make(chan time.Time)
		buildReport := func(ctx context.Context) error {
			tick, _ := schedule.TickFromContext(ctx)
			started <- tick.At
			time.Sleep(20 * time.Second)
			return ctx.Err()
		}
		client := newClient(t, redlocktest.Start(t, 1))
		scheduler := startGocron(t, client, finishingTask(buildReport),
			gocron.WithStopTimeout(time.Minute))
		at := <-started
		check(t, scheduler.Shutdown())

		got, err := schedule.Why(t.Context(), client, "report", at)
		check(t, err)
		if got.Fate != schedule.FateSucceeded {
			t.Errorf("got %v, want succeeded", got)
		}
	})
}

// reportEachNight runs a task with the context that gocron passes.
func reportEachNight(ctx context.Context, client *redlock.Client, buildReport taskFunc) error {
	scheduler := must(withLocker(client))
	_, err := scheduler.NewJob(gocron.CronJob("0 3 * * *", false),
		gocron.NewTask(buildReport), // no argument for the context
		gocron.WithName("report"))
	return errors.Join(err, runGocron(ctx, scheduler))
}

// runUntilCanceled runs a task that obeys the program's context.
func runUntilCanceled(
	ctx context.Context, scheduler gocron.Scheduler, buildReport func(context.Context) error,
) error {
	_, err := scheduler.NewJob(gocron.CronJob("0 3 * * *", false),
		gocron.NewTask(buildReport, ctx), // a func(context.Context) error
		gocron.WithName("report"), gocron.WithContext(ctx))
	if err != nil {
		return err
	}
	scheduler.Start()
	<-ctx.Done() // as on SIGTERM
	return scheduler.Shutdown()
}

func TestTheEndOfTheProgramsContextIsReportedAsAnInterruption(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(3*time.Hour - time.Minute) // the bubble starts at midnight UTC
		var reports []error
		locker, err := schedule.NewLocker(newClient(t, redlocktest.Start(t, 1)),
			schedule.WithMissed(func(e schedule.TickEvent) { reports = append(reports, e.Err) }))
		check(t, err)
		scheduler, err := locker.NewScheduler(gocron.WithLocation(time.UTC))
		check(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 65*time.Second)
		defer cancel()
		check(t, runUntilCanceled(ctx, scheduler, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}))
		synctest.Wait()
		if len(reports) != 1 || !errors.Is(reports[0], schedule.ErrTickLost) {
			t.Errorf("got the reports %v, want one with ErrTickLost", reports)
		}
	})
}

func addNightlyExport(scheduler gocron.Scheduler, export func(context.Context, time.Time) error) {
	must(scheduler.NewJob(gocron.CronJob("0 3 * * *", false),
		gocron.NewTask(func(ctx context.Context) error {
			tick, _ := schedule.TickFromContext(ctx)
			return export(ctx, tick.Local()) // the tick's time in its zone; the run can be late
		}), gocron.WithName("export"), schedule.CatchUpMissed(20*time.Hour)))
}

func TestTheNightlyExportGetsItsOwnDateAfterAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, night := redlocktest.Start(t, 1), time.Now().Add(3*time.Hour)
		dates := make(chan time.Time, 2)
		runBriefly := func() {
			client := newClient(t, nodes)
			scheduler := must(withLocker(client))
			addNightlyExport(scheduler, func(_ context.Context, date time.Time) error {
				dates <- date
				return nil
			})
			scheduler.Start()
			time.Sleep(2 * time.Minute)
			check(t, scheduler.Shutdown())
			check(t, client.Close())
		}
		runBriefly()
		time.Sleep(7 * time.Hour)
		runBriefly()
		if len(dates) != 1 {
			t.Fatalf("got %d runs, want one", len(dates))
		}
		if got := <-dates; !got.Equal(night) {
			t.Errorf("got the date %v, want %v", got, night)
		}
	})
}
