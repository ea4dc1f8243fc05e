package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// sourceOf returns an option for a Source whose rows never change.
func sourceOf(rows ...schedule.Job) schedule.Option {
	return schedule.WithSource(
		func(context.Context, ...string) ([]schedule.Job, error) { return rows, nil }, time.Minute)
}

// startRows starts a scheduler with a Source. It returns when the nodes hold a tick with a zone and
// a spread, the last error of a retry, and ticks that wait for a run and for catch-up.
func startRows(ctx context.Context, client *redlock.Client, every string) (*schedule.Scheduler, error) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		return nil, err
	}
	row := func(name string, run func(context.Context, schedule.Tick) error, o ...schedule.JobOption) schedule.Job {
		return schedule.Job{Name: name, When: gocron.CronJob(every, true), Run: run, Options: o}
	}
	fail := func(context.Context, schedule.Tick) error { return errors.New("no route") }
	block := func(ctx context.Context, _ schedule.Tick) error { <-ctx.Done(); return nil }
	blockManual := func(ctx context.Context, tick schedule.Tick) error {
		if tick.Manual {
			return block(ctx, tick)
		}
		return nil
	}
	scheduler, err := schedule.New(client, sourceOf(
		row("customer:6", blockManual, schedule.WithZone(berlin), schedule.WithSpread(5*time.Second)),
		row("retrying", fail, schedule.WithRetry(1, time.Hour)),
		row("queued", block, schedule.WithOverlap(schedule.OverlapWait)),
		row("backlog", blockManual, schedule.WithCatchUp(10, time.Hour))))
	if err != nil {
		return nil, err
	}
	scheduler.Start()
	return scheduler, errors.Join(
		retry(ctx, func() error { _, err := schedule.Trigger(ctx, client, "backlog"); return err }),
		awaitTick(ctx, client, "customer:6", func(r schedule.TickRecord) bool { return r.Fate == schedule.FateSucceeded }),
		awaitTick(ctx, client, "retrying", func(r schedule.TickRecord) bool { return r.FailedCalls > 0 }),
		awaitTick(ctx, client, "backlog", func(r schedule.TickRecord) bool { return r.Waiting }),
		awaitTick(ctx, client, "queued", func(r schedule.TickRecord) bool { return r.WaitsForRun }))
}

// leaveRows leaves the data of startRows, dropped ticks and a request to refresh.
func leaveRows(ctx context.Context, client *redlock.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if _, err := startRows(ctx, client, "*/10 * * * * *"); err != nil {
		return err
	}
	_, err := schedule.DropCatchUp(ctx, client, "backlog")
	return errors.Join(err, awaitTick(ctx, client, "backlog", isDropped), schedule.Refresh(ctx, client))
}

func isDropped(r schedule.TickRecord) bool { return r.DroppedBy != "" }

// awaitTick waits until a job's history has a matching tick.
func awaitTick(ctx context.Context, c *redlock.Client, job string, match func(schedule.TickRecord) bool) error {
	return retry(ctx, func() error {
		history, err := schedule.ReadHistory(ctx, c, job)
		if !slices.ContainsFunc(history.Ticks, match) {
			return fmt.Errorf("%s has no such tick: got %v, %v", job, history.Ticks, err)
		}
		return nil
	})
}
