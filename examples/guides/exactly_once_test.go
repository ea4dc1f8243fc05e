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
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// The page's code that needs an SQL driver is in integration/examples and integration/checkpoints.

func TestAnOutageOfTheDatabaseOnlyDelaysTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, err := redlocktest.Start(t, 1).Client(redlock.Config{})
		check(t, err)
		var invoices atomic.Int32
		bill := func(ctx context.Context, _ schedule.Tick) error {
			return checkpointtest.OnCommit(ctx, func() { invoices.Add(1) })
		}
		store := checkpointtest.New()
		scheduler, err := schedule.New(client, schedule.WithCheckpoints(store))
		check(t, err)
		_, err = scheduler.Add("bill", gocron.DurationJob(time.Minute), bill, schedule.WithExactlyOnce())
		check(t, err)
		scheduler.Start()
		defer scheduler.Shutdown(t.Context())

		time.Sleep(30 * time.Second)
		store.Fail(errors.New("the database is down"))
		time.Sleep(3 * time.Minute)
		during := invoices.Load()
		store.Fail(nil)
		time.Sleep(2 * time.Minute)
		if got := invoices.Load(); during != 0 || got != 5 {
			t.Errorf("got %d invoices during the outage and %d after it, want 0 and 5", during, got)
		}
	})
}
