package main

import (
	"context"
	"errors"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// leaveCheckpointedTicks starts two jobs that run exactly once. It returns when one has committed a
// tick, and the other has failed at two attempts.
func leaveCheckpointedTicks(ctx context.Context, client *redlock.Client) error {
	scheduler, err := schedule.New(client, schedule.WithCheckpoints(checkpointtest.New()))
	if err != nil {
		return err
	}
	for name, result := range map[string]error{"billing": nil, "owing": errors.New("card declined")} {
		_, err := scheduler.Add(name, gocron.CronJob("*/10 * * * * *", true),
			func(context.Context, schedule.Tick) error { return result }, schedule.WithExactlyOnce())
		if err != nil {
			return err
		}
	}
	scheduler.Start()
	return errors.Join(
		awaitTick(ctx, client, "billing", func(r schedule.TickRecord) bool { return r.Fate == schedule.FateSucceeded }),
		awaitTick(ctx, client, "owing", func(r schedule.TickRecord) bool {
			return r.Fate == schedule.FateFailed && r.Tick.Attempt > 1
		}),
		scheduler.Shutdown(ctx))
}
