package guides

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

// startReplica starts one replica of the service. The replica stops when the test ends.
func startReplica(t *testing.T, nodes *redlocktest.Quorum, name string,
	run func(context.Context, schedule.Tick) error, opts ...schedule.JobOption,
) *redlock.Client {
	client, err := nodes.Client(redlock.Config{Identity: name})
	must(t, err)
	scheduler, err := schedule.New(client)
	must(t, err)
	_, err = scheduler.Add("report", gocron.CronJob("0 3 * * *", false), run, opts...)
	must(t, err)
	scheduler.Start()
	t.Cleanup(func() { must(t, scheduler.Shutdown(context.Background())) })
	return client
}

func TestThreeReplicasRunTheTickOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*time.Hour + 59*time.Minute) // virtual time starts at midnight UTC
		nodes := redlocktest.Start(t, 3)
		var runs atomic.Int32
		for _, name := range []string{"web-1", "web-2", "web-3"} {
			startReplica(t, nodes, name, func(context.Context, schedule.Tick) error {
				runs.Add(1)
				return nil
			})
		}

		time.Sleep(5 * time.Minute)
		if got := runs.Load(); got != 1 {
			t.Errorf("got %d runs, want 1", got)
		}
	})
}
