package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
	"github.com/jackc/pgx/v5/pgxpool"
)

// startDBOS runs the job of startOnce as a scheduled workflow. A schedule of DBOS is a cron
// expression, so the job is due at whole seconds. Without a key, DBOS contacts only its database.
func startDBOS(ctx context.Context, s store, j job) (func() error, error) {
	pool, err := pgxpool.New(ctx, s.postgres+"&pool_max_conns=20")
	if err != nil {
		return nil, err
	}
	if _, err := pool.Exec(ctx, "CREATE TABLE IF NOT EXISTS runs (tick bigint)"); err != nil {
		return nil, err
	}
	app, err := dbos.NewContext(ctx,
		dbos.Config{AppName: "bench", SystemDBPool: pool, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	source, err := dbos.NewDataSource(app, pool)
	if err != nil {
		return nil, err
	}
	workflow := func(ctx dbos.Context, tick dbos.ScheduledWorkflowInput) (any, error) {
		return dbos.RunAsTransaction(ctx, source, func(ctx context.Context, tx dbos.Tx) (bool, error) {
			emit("start", tick.ScheduledTime, int64(time.Since(tick.ScheduledTime)))
			_, err := tx.Exec(ctx, "INSERT INTO runs VALUES ($1)", tick.ScheduledTime.Unix())
			time.Sleep(j.runTime)
			return true, err
		})
	}
	dbos.RegisterWorkflow(app, workflow)
	// Before Launch, because a running replica looks for new schedules only every 30 s.
	err = dbos.ApplySchedules(app, []dbos.ScheduleSpec{
		{ScheduleName: "job", Schedule: "* * * * * *", Workflow: workflow, AutomaticBackfill: true},
	})
	if err != nil {
		return nil, err
	}
	return func() error { return dbos.Shutdown(app, 20*time.Second) }, dbos.Launch(app)
}
