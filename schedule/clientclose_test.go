package schedule_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// A deploy closes the client of a replica whose run needs another half minute.
func TestARunKeepsItsLockAfterTheClientIsClosed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ok := func(err error) {
			if t.Helper(); err != nil {
				t.Fatal(err)
			}
		}
		nodes := redlocktest.Start(t, 3)
		var running, starts atomic.Int32
		start := func(takes time.Duration) *redlock.Client {
			client, err := nodes.Client(redlock.Config{})
			ok(err)
			locker, err := schedule.NewLocker(client)
			ok(err)
			s, err := locker.NewScheduler(gocron.WithLocation(time.UTC))
			ok(err)
			task := gocron.NewTask(func(context.Context) {
				defer running.Add(-1)
				if starts.Add(1); running.Add(1) > 1 {
					t.Error("two runs overlap")
				}
				time.Sleep(takes)
			})
			_, err = s.NewJob(gocron.CronJob("*/5 * * * * *", true), task, gocron.WithName("report"))
			ok(err)
			s.Start()
			t.Cleanup(func() { _ = s.Shutdown() })
			return client
		}
		old := start(32 * time.Second)
		time.Sleep(6 * time.Second)
		start(0)
		ok(old.Close())
		time.Sleep(36 * time.Second)
		if got := starts.Load(); got != 2 {
			t.Errorf("got %d runs, want the old one and one after it", got)
		}
	})
}
