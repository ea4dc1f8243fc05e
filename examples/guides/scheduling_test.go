package guides

import (
	"log"
	"testing"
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
		schedule.WithCatchUp(1, time.Hour))
	check(t, err)
}

func TestTheRewrittenCrontabsCauseNoWarning(t *testing.T) {
	t.Parallel()
	scheduler := newScheduler(t)
	for _, crontab := range []string{
		"0 12 * * *", "0 3 * * MON-FRI", "0 3 * * MON,THU,SUN", "0 3 * * MON#1", "0 3 * * SUN#1",
	} {
		got, err := scheduler.Check(schedule.Job{Name: "job", When: gocron.CronJob(crontab, false)}, 1)
		if err != nil || len(got.Warnings) > 0 {
			t.Errorf("%s: got warnings %q, error %v", crontab, got.Warnings, err)
		}
	}
}
