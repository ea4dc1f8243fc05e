package guides

import (
	"log"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestTheOptionsAreAccepted(t *testing.T) {
	t.Parallel()
	client, sendInvoices := newClient(t, redlocktest.Start(t, 1)), report
	scheduler, err := schedule.New(client, schedule.WithObserver(&schedule.Observer{
		Missed: func(e schedule.TickEvent) {
			log.Printf("%s at %s, and %d earlier ticks: %v", e.Tick.Job, e.Tick.At, e.Earlier, e.Err)
		},
	}))
	check(t, err)
	defer scheduler.Shutdown(t.Context())
	_, err = scheduler.Add("invoices", gocron.CronJob("0 3 * * *", false), sendInvoices,
		schedule.WithTimeout(10*time.Minute), // for each call
		schedule.WithRetry(3, time.Minute))   // three more calls, after 1, 2 and 4 minutes
	check(t, err)
}

func withLocker(client *redlock.Client) (gocron.Scheduler, error) {
	locker, err := schedule.NewLocker(client)
	if err != nil {
		return nil, err
	}
	scheduler, err := gocron.NewScheduler(
		gocron.WithDistributedLocker(locker),
		gocron.WithLocation(time.UTC), // the same on all replicas
	)
	if err != nil {
		return nil, err
	}
	return scheduler, locker.Bind(scheduler) // before Start
}

func TestWithLocker(t *testing.T) {
	t.Parallel()
	scheduler, err := withLocker(newClient(t, redlocktest.Start(t, 3)))
	check(t, err)
	check(t, scheduler.Shutdown())
}

func withElector(client *redlock.Client) (gocron.Scheduler, *schedule.Elector, error) {
	elector, err := schedule.NewElector(client, "cron", schedule.WithTakeover(30*time.Second))
	if err != nil {
		return nil, nil, err
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	return scheduler, elector, err // close the elector after the scheduler's Shutdown
}

func TestWithElector(t *testing.T) {
	t.Parallel()
	scheduler, elector, err := withElector(newClient(t, redlocktest.Start(t, 3)))
	check(t, err)
	check(t, scheduler.Shutdown())
	check(t, elector.Close())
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
