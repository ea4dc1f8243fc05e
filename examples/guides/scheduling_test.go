package guides

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

func scheduleNewsletter(ctx context.Context, client *redlock.Client, send taskFunc) error {
	log := fakeLog(send)
	scheduler := must(schedule.New(client))
	must(scheduler.Add("newsletter", gocron.CronJob("*/10 * * * * *", true),
		func(ctx context.Context, tick schedule.Tick) error {
			log.Print("sending the newsletter of ", tick.At)
			return ctx.Err() // ctx is canceled if the job loses its lock
		}))
	scheduler.Start()
	return shutDownAtExit(ctx, scheduler)
}

func scheduleWithRecovery(ctx context.Context, client *redlock.Client, work taskFunc) error {
	scheduler, report := must(schedule.New(client)), taking[schedule.Tick](work)
	must(scheduler.Add("report", gocron.CronJob("* * * * *", false), report,
		schedule.WithTimeout(10*time.Second), // cancel a call that hangs
		schedule.WithRetry(3, time.Second),   // after an error, call again in 1, 2 and 4 s
		schedule.WithAttempts(3),             // after a crash, start again on another replica
		schedule.WithCatchUp(1, time.Hour),   // after downtime, run the newest missed tick,
		schedule.WithCatchUpAfterRestart()))  // even if Redis has restarted
	scheduler.Start()
	return shutDownAtExit(ctx, scheduler)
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
