package main

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

func startQuorumlock(ctx context.Context, s store, j job) (func() error, error) {
	return startScheduler(ctx, s, j, schedule.WithObserver(&schedule.Observer{
		Missed: func(e schedule.TickEvent) { emit("report", e.Tick.At, int64(e.Earlier)) },
		Skipped: func(e schedule.TickEvent) {
			if errors.Is(e.Err, schedule.ErrTickOverlap) {
				emit("report", e.Tick.At, 0)
			}
		},
	}), func(_ context.Context, tick schedule.Tick) error { j.run(tick.At); return nil })
}

// startOnce creates its tables, so the first replica must be ready before the others start. A run
// emits no "end": only its row shows that it has committed.
func startOnce(ctx context.Context, s store, j job) (func() error, error) {
	db, err := sql.Open("pgx", s.postgres)
	if err != nil {
		return nil, err
	}
	checkpoints, err := sqlcheckpoint.New(db, sqlcheckpoint.Config{Dialect: sqlcheckpoint.PostgreSQL})
	if err != nil {
		return nil, err
	}
	_, err = db.ExecContext(ctx,
		checkpoints.Schema()+"; CREATE TABLE IF NOT EXISTS runs (tick bigint)")
	if err != nil {
		return nil, err
	}
	run := func(ctx context.Context, tick schedule.Tick) error {
		emit("start", tick.At, int64(time.Since(tick.At)))
		_, err := sqlcheckpoint.Tx(ctx).ExecContext(ctx, "INSERT INTO runs VALUES ($1)", tick.At.Unix())
		time.Sleep(j.runTime)
		return err
	}
	return startScheduler(ctx, s, j, schedule.WithCheckpoints(checkpoints), run,
		schedule.WithExactlyOnce())
}

func startScheduler(
	ctx context.Context, s store, j job, option schedule.Option,
	run func(context.Context, schedule.Tick) error, jobOptions ...schedule.JobOption,
) (func() error, error) {
	config := redlock.Config{Addrs: strings.Split(s.redis, ","),
		Logger: slog.New(slog.DiscardHandler)}
	switch os.Getenv("QUORUMLOCK_BENCH_VARIANT") {
	case "short-ttl":
		config.TTL = 2 * time.Second
	case "overlap":
		jobOptions = append(jobOptions,
			schedule.WithOverlap(schedule.OverlapAllow), schedule.WithCatchUp(100, time.Hour))
	}
	client, err := redlock.New(config)
	if err != nil {
		return nil, err
	}
	scheduler, err := schedule.New(client, option)
	if err != nil {
		return nil, err
	}
	// An interval of 1s would be due at whole seconds only, so list the times instead.
	times := make([]time.Time, 600)
	for i := range times {
		times[i] = j.first.Add(time.Duration(i) * time.Second)
	}
	when := gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(times...))
	if _, err := scheduler.Add("job", when, run, jobOptions...); err != nil {
		return nil, err
	}
	scheduler.Start()
	return func() error { return errors.Join(scheduler.Shutdown(ctx), client.Close()) }, nil
}
