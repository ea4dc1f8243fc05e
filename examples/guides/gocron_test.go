package guides

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

func termTask(elector *schedule.Elector, buildReport func(context.Context) error) gocron.Task {
	task := gocron.NewTask(func(ctx context.Context) error {
		ctx, cancel := elector.Term(ctx) // ends when this replica stops being the leader
		defer cancel()
		return buildReport(ctx)
	})
	return task
}

func TestClosingTheElectorStopsALongRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, elector, err := withElector(newClient(t, redlocktest.Start(t, 1)))
		check(t, err)
		started, cause := make(chan struct{}), make(chan error)
		_, err = s.NewJob(gocron.CronJob("0 * * * *", false),
			termTask(elector, func(ctx context.Context) error {
				close(started)
				<-ctx.Done()
				cause <- context.Cause(ctx)
				return ctx.Err()
			}))
		check(t, err)
		s.Start()
		<-started
		check(t, elector.Close())
		if err := <-cause; !errors.Is(err, redlock.ErrNotHeld) {
			t.Errorf("the run ended with %v, want ErrNotHeld", err)
		}
		check(t, s.Shutdown())
	})
}

func addAligned(scheduler gocron.Scheduler, task gocron.Task) error {
	const interval = 10 * time.Minute
	start := time.Now().UTC().Truncate(interval) // 12:00 on a replica that starts at 12:07
	_, err := scheduler.NewJob(gocron.DurationJob(interval), task,
		gocron.WithStartAt(gocron.WithStartDateTimePast(start)))
	return err
}

func TestAnAlignedIntervalSurvivesDeploysUnderAnElector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := redlocktest.Start(t, 1)
		var runs atomic.Int32
		time.Sleep(30 * time.Second)
		for range 9 { // no replica lives for a whole interval
			s, elector, err := withElector(newClient(t, nodes))
			check(t, err)
			check(t, addAligned(s, gocron.NewTask(func() { runs.Add(1) })))
			s.Start()
			time.Sleep(7 * time.Minute)
			check(t, errors.Join(s.Shutdown(), elector.Close()))
		}
		if got := runs.Load(); got != 6 {
			t.Errorf("got %d runs in 63 minutes, want 6", got)
		}
	})
}

type taskFunc = func(context.Context) error

func splitAt(cutover time.Time, task taskFunc) (oldTask, newTask taskFunc) {
	only := func(before bool) taskFunc {
		return func(ctx context.Context) error {
			due := time.Now() // an Elector passes no tick
			if tick, ok := schedule.TickFromContext(ctx); ok {
				due = tick.Local()
			}
			if due.Before(cutover) != before {
				return nil
			}
			return task(ctx)
		}
	}
	return only(true), only(false)
}

// countingTask returns a task that counts its runs.
func countingTask(runs *atomic.Int32) taskFunc {
	return func(context.Context) error {
		runs.Add(1)
		return nil
	}
}

// startWay runs a task every five minutes in one of the three ways.
func startWay(t *testing.T, way string, client *redlock.Client, task taskFunc) (stop func() error) {
	when := gocron.CronJob("*/5 * * * *", false)
	if way == "Scheduler" {
		s, err := schedule.New(client)
		check(t, err)
		_, err = s.Add("job", when,
			func(ctx context.Context, _ schedule.Tick) error { return task(ctx) })
		check(t, err)
		s.Start()
		return func() error { return s.Shutdown(t.Context()) }
	}
	var s gocron.Scheduler
	var elector *schedule.Elector
	var err error
	if way == "Locker" {
		s, err = withLocker(client)
		stop = func() error { return s.Shutdown() }
	} else {
		s, elector, err = withElector(client)
		stop = func() error { return errors.Join(s.Shutdown(), elector.Close()) }
	}
	check(t, err)
	_, err = s.NewJob(when, gocron.NewTask(task), gocron.WithName("job"))
	check(t, err)
	s.Start()
	return stop
}

func TestSwitchingRunsEachTickOnce(t *testing.T) {
	t.Parallel()
	ways := []string{"Scheduler", "Locker", "Elector"}
	for _, from := range ways {
		for _, to := range ways {
			if from != to {
				t.Run(from+" to "+to, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { switchWays(t, from, to) })
				})
			}
		}
	}
}

// switchWays follows the guide with two replicas. A tick is due after each replacement.
func switchWays(t *testing.T, from, to string) {
	nodes := redlocktest.Start(t, 1)
	nodes.Node(0).Delay(time.Millisecond)
	var runs atomic.Int32
	task := countingTask(&runs)
	var stops [2][]func() error
	deploy := func(tasks map[string]taskFunc) {
		for i := range stops {
			for _, stop := range stops[i] {
				check(t, stop())
			}
			stops[i] = nil
			client := newClient(t, nodes)
			for way, task := range tasks {
				stops[i] = append(stops[i], startWay(t, way, client, task))
			}
			if tasks != nil {
				time.Sleep(5 * time.Minute)
				if got := runs.Swap(0); got != 1 {
					t.Errorf("the tick before %v ran %d times", time.Now(), got)
				}
			}
		}
	}
	time.Sleep(150 * time.Second)
	deploy(map[string]taskFunc{from: task})
	if from == "Elector" || to == "Elector" {
		oldTask, newTask := splitAt(time.Now().Add(10*time.Minute), task)
		deploy(map[string]taskFunc{from: oldTask, to: newTask})
	}
	deploy(map[string]taskFunc{to: task})
	deploy(nil)
}

func withLocker(client *redlock.Client) (gocron.Scheduler, error) {
	locker, err := schedule.NewLocker(client)
	if err != nil {
		return nil, err
	}
	return locker.NewScheduler(gocron.WithLocation(time.UTC))
}

func withElector(client *redlock.Client) (gocron.Scheduler, *schedule.Elector, error) {
	elector, err := schedule.NewElector(client, "cron")
	if err != nil {
		return nil, nil, err
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	return scheduler, elector, err // close the elector after the scheduler's Shutdown
}
