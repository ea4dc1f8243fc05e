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

func TestReport(t *testing.T) {
	tick := schedule.Tick{Job: "report", At: time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)}
	if err := report(t.Context(), tick); err != nil {
		t.Fatal(err)
	}
}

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

func TestTheTickIsCaughtUpAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*time.Hour + 59*time.Minute)
		at := time.Now().Add(time.Minute) // 03:00
		nodes := redlocktest.Start(t, 3)
		client := startReplica(t, nodes, "web-1", report, schedule.WithCatchUp(1, 12*time.Hour))

		time.Sleep(30 * time.Second)
		for _, node := range nodes.Nodes() {
			node.Cut() // the network is down from 02:59:30 to 03:09:30
		}
		time.Sleep(10 * time.Minute)
		for _, node := range nodes.Nodes() {
			node.Heal()
		}
		time.Sleep(3 * time.Minute)

		record, err := schedule.Why(t.Context(), client, "report", at)
		must(t, err)
		if record.Fate != schedule.FateDone {
			t.Errorf("got %v, want a successful run", record)
		}
	})
}

func TestAnInterruptedRunGetsASecondAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*time.Hour + 59*time.Minute)
		nodes := redlocktest.Start(t, 3)
		var finishedAttempt atomic.Int32
		slowReport := func(ctx context.Context, tick schedule.Tick) error {
			select {
			case <-time.After(time.Minute):
				finishedAttempt.Store(int32(tick.Attempt))
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		first := startReplica(t, nodes, "web-1", slowReport, schedule.WithAttempts(3))

		time.Sleep(70 * time.Second) // the first replica is now 10 s into its run
		startReplica(t, nodes, "web-2", slowReport, schedule.WithAttempts(3))
		for _, node := range nodes.Nodes() {
			node.Cut(first) // to the other replica, this looks like a crash
		}

		time.Sleep(5 * time.Minute)
		if got := finishedAttempt.Load(); got != 2 {
			t.Errorf("attempt %d finished, want attempt 2", got)
		}
	})
}

func TestAPausedTickRunsOnlyWhenItIsRerun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*time.Hour + 59*time.Minute)
		at := time.Now().Add(time.Minute) // 03:00
		client := startReplica(t, redlocktest.Start(t, 3), "web-1", report)
		wantFate := func(want schedule.Fate) {
			t.Helper()
			record, err := schedule.Why(t.Context(), client, "report", at)
			must(t, err)
			if record.Fate != want {
				t.Fatalf("got %v, want %v", record, want)
			}
		}

		time.Sleep(time.Second) // the replica stores the job on the nodes
		must(t, schedule.Pause(t.Context(), client, "report", "wrong tax rates"))
		time.Sleep(2 * time.Minute)
		wantFate(schedule.FatePaused)

		_, err := schedule.Rerun(t.Context(), client, "report", at)
		must(t, err)
		time.Sleep(time.Second) // Rerun does not wait for the result
		wantFate(schedule.FateDone)
	})
}
