package guides

import (
	"context"
	"errors"
	"log"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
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

func TestAHandleLastsHalfATTLButNotAWholeOne(t *testing.T) {
	t.Parallel()
	for wait, want := range map[time.Duration]error{
		5 * time.Second: nil, 8 * time.Second: redlock.ErrLost,
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := redlocktest.Start(t, 3)
			lock := must(newClient(t, nodes).Lock(t.Context(), "report", redlock.WithMaxHold(time.Hour)))
			time.Sleep(3 * time.Second) // until shortly before the first renewal
			handle := must(lock.Detach())
			time.Sleep(wait)
			if _, err := newClient(t, nodes).Resume(t.Context(), handle); !errors.Is(err, want) {
				t.Errorf("after %v: got %v, want %v", wait, err, want)
			}
		})
	}
}
