package main

import (
	"context"
	"errors"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// The jobs of the gocron program. Each is named after the end of its recorded run.
const (
	succeededJob   = "gocron succeeded"
	failedJob      = "gocron failed"
	reportedJob    = "gocron reported"    // interrupted, and the only one without RepeatUnfinished
	interruptedJob = "gocron interrupted" // awaits its repeat
	crashedJob     = "gocron crashed"     // awaits its repeat, once its run lock has expired
)

// tasks holds the task of each job.
type tasks map[string]func(context.Context) error

// startGocron starts a scheduler from NewScheduler whose jobs are due daily, at the time of at.
func startGocron(client *redlock.Client, at time.Time, jobs tasks) (gocron.Scheduler, error) {
	locker, err := schedule.NewLocker(client)
	if err != nil {
		return nil, err
	}
	scheduler, err := locker.NewScheduler(gocron.WithLocation(time.UTC))
	if err != nil {
		return nil, err
	}
	daily := gocron.CronJob(at.UTC().Format("5 4 15 * * *"), true)
	for name, task := range jobs {
		_, err := scheduler.NewJob(daily, gocron.NewTask(task), gocron.WithName(name),
			schedule.RepeatUnfinished(name != reportedJob))
		if err != nil {
			return nil, err
		}
	}
	scheduler.Start()
	return scheduler, nil
}

// leaveGocronRuns leaves a run of each job of the gocron program.
func leaveGocronRuns(ctx context.Context, client *redlock.Client, r *Record) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	r.GocronTick = time.Now().UTC().Truncate(time.Second).Add(5 * time.Second)
	started := make(chan struct{})
	block := func(ctx context.Context) error {
		started <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	}
	if _, err := startGocron(client, r.GocronTick, tasks{crashedJob: block}); err != nil {
		return err
	}
	scheduler, err := startGocron(client, r.GocronTick, tasks{
		succeededJob:   func(context.Context) error { return nil },
		failedJob:      func(context.Context) error { return errors.New("no such table") },
		reportedJob:    block,
		interruptedJob: block,
	})
	if err != nil {
		return err
	}
	for range 3 {
		select {
		case <-started:
		case <-ctx.Done():
			return errors.New("a job of the gocron program did not start")
		}
	}
	return errors.Join(
		awaitTick(ctx, client, succeededJob, hasFate(schedule.FateSucceeded)),
		awaitTick(ctx, client, failedJob, hasFate(schedule.FateFailed)),
		scheduler.Shutdown())
}

func hasFate(fate schedule.Fate) func(schedule.TickRecord) bool {
	return func(r schedule.TickRecord) bool { return r.Fate == fate }
}
