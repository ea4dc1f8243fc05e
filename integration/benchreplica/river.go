package main

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

type riverArgs struct{}

func (riverArgs) Kind() string { return "job" }

// startRiver migrates the database, so the first replica must be ready before the others start.
func startRiver(ctx context.Context, s store, j job) (func() error, error) {
	pool, err := pgxpool.New(ctx, s.postgres)
	if err != nil {
		return nil, err
	}
	driver, logger := riverpgxv5.New(pool), slog.New(enqueueErrors{slog.DiscardHandler})
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})
	if err != nil {
		return nil, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, err
	}
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, r *river.Job[riverArgs]) error {
		// A job from RunOnStart stands for the tick of its second, as it does for ByPeriod.
		j.run(j.first.Add(time.Duration(r.ScheduledAt.Unix()-j.first.Unix()) * time.Second))
		return nil
	}))
	periodic := river.NewPeriodicJob(j, func() (river.JobArgs, *river.InsertOpts) {
		emit("lead", time.Now(), 0) // only the leader inserts periodic jobs
		return riverArgs{}, &river.InsertOpts{UniqueOpts: river.UniqueOpts{ByPeriod: time.Second}}
	}, &river.PeriodicJobOpts{RunOnStart: true})
	client, err := river.NewClient(driver, &river.Config{
		Logger: logger, Workers: workers, PeriodicJobs: []*river.PeriodicJob{periodic},
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 100}},
	})
	if err != nil {
		return nil, err
	}
	return func() error { return client.Stop(ctx) }, client.Start(ctx)
}

// enqueueErrors is a log handler. It counts an error of River's periodic job enqueuer as a report
// of the current tick, although the message does not name the tick.
type enqueueErrors struct{ slog.Handler }

func (enqueueErrors) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

func (enqueueErrors) Handle(_ context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "PeriodicJobEnqueuer") {
		emit("report", r.Time, 0)
	}
	return nil
}
