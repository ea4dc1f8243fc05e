package guides

import (
	"context"
	"log"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func reportAsWithRedsync(ctx context.Context, client *redlock.Client, buildReport taskFunc) error {
	return client.Do(ctx, "report",
		func(ctx context.Context, _ *redlock.Lock) error { return buildReport(ctx) },
		redlock.WithMaxWait(5*time.Second),  // was WithTries
		redlock.WithMaxHold(30*time.Minute)) // was the expiry
}

// The module integration runs this loop beside a real redsync; see electorreplica.
func serveUnderOldKey(ctx context.Context, old *redlock.Client, serve taskFunc) error {
	const oldKey = "cron-leader"
	for ctx.Err() == nil {
		err := old.Do(ctx, oldKey, func(ctx context.Context, _ *redlock.Lock) error {
			return serve(ctx)
		})
		if err != nil && ctx.Err() == nil {
			log.Printf("the jobs have stopped; trying again: %v", err)
			time.Sleep(time.Second)
		}
	}
	return nil
}
