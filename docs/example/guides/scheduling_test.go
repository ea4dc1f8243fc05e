package guides

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestTheOptionsAreAccepted(t *testing.T) {
	t.Parallel()
	scheduler := newScheduler(t)
	_, err := scheduler.Add("report", gocron.CronJob("0 3 * * *", false), report,
		schedule.WithTimeout(10*time.Minute), // for each call
		schedule.WithRetry(3, time.Minute))   // after 1, 2 and 4 minutes
	must(t, err)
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
	must(t, err)
	must(t, scheduler.Shutdown())
}

func withElector(client *redlock.Client) (gocron.Scheduler, *schedule.Elector, error) {
	elector, err := schedule.NewElector(client, "cron") // close it when the replica stops
	if err != nil {
		return nil, nil, err
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	return scheduler, elector, err
}

func TestWithElector(t *testing.T) {
	t.Parallel()
	scheduler, elector, err := withElector(newClient(t, redlocktest.Start(t, 3)))
	must(t, err)
	must(t, scheduler.Shutdown())
	must(t, elector.Close())
}
