package guides

import (
	"context"
	"log"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestTheOptionsAreAccepted(t *testing.T) {
	t.Parallel()
	client := newClient(t, redlocktest.Start(t, 1))
	scheduler, err := schedule.New(client, schedule.WithObserver(&schedule.Observer{
		Missed: func(e schedule.TickEvent) {
			log.Printf("%s at %s, and %d earlier ticks: %v", e.Tick.Job, e.Tick.At, e.Earlier, e.Err)
		},
	}))
	check(t, err)
	defer scheduler.Shutdown(t.Context())
	_, err = scheduler.Add("report", gocron.CronJob("* * * * *", false), report,
		schedule.WithTimeout(10*time.Second), schedule.WithRetry(3, time.Second),
		schedule.WithAttempts(3), schedule.WithCatchUp(1, time.Hour),
		schedule.WithCatchUpAfterRestart())
	check(t, err)
}

func TestOnlyBothOptionsCatchUpAfterARestartOfTheOnlyRedis(t *testing.T) {
	t.Parallel()
	catchUp := schedule.WithCatchUp(1, time.Hour)
	for want, opts := range [][]schedule.JobOption{
		{catchUp},
		{catchUp, schedule.WithCatchUpAfterRestart()},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := redlocktest.Start(t, 1)
			scheduler, err := schedule.New(newClient(t, nodes))
			check(t, err)
			defer scheduler.Shutdown(t.Context())
			runs := make(chan schedule.Tick, 10)
			_, err = scheduler.Add("report", gocron.CronJob("2 0 * * *", false),
				func(_ context.Context, tick schedule.Tick) error { runs <- tick; return nil }, opts...)
			check(t, err)
			scheduler.Start()

			time.Sleep(90 * time.Second) // virtual time, from midnight UTC
			nodes.Node(0).Stop()
			time.Sleep(2 * time.Minute)
			nodes.Node(0).Start()
			time.Sleep(3 * time.Minute)
			if len(runs) != want {
				t.Errorf("with %d options: got %d runs, want %d", len(opts), len(runs), want)
			}
		})
	}
}
