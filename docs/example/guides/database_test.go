package guides

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// The rest of the page's code is in integration/reports, which has an SQL driver.
func TestAJobFromASourceRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := newClient(t, redlocktest.Start(t, 1))
		ticks := make(chan time.Time, 1)
		job := schedule.Job{Name: "report:1", When: gocron.CronJob("5 0 * * *", false),
			Run: func(_ context.Context, tick schedule.Tick) error { ticks <- tick.At; return nil }}

		source := func(context.Context, ...string) ([]schedule.Job, error) {
			return []schedule.Job{job}, nil
		}
		scheduler, err := schedule.New(client, schedule.WithSource(source, time.Minute))
		must(t, err)
		scheduler.Start()
		defer scheduler.Shutdown(t.Context())
		time.Sleep(10 * time.Minute) // virtual time, from midnight UTC

		if len(ticks) != 1 {
			t.Errorf("got %d runs, want 1", len(ticks))
		}
	})
}
