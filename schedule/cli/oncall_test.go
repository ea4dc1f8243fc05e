package cli

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// This file follows the procedures of docs/on-call.md step by step.

// A drill is a service on NewScheduler, with a limit in LimitModeWait and one job, "sync". It begins
// at 00:00:30.
type drill struct {
	service
	crontab string
	options []gocron.JobOption

	mu       sync.Mutex // guards finished
	finished []string   // the ticks whose work is done, such as "00:01"
}

func withDrill(t *testing.T, crontab string, test func(*drill)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := &drill{T: t, nodes: redlocktest.Start(t, 1), crontab: crontab}
		synctest.Sleep(30 * time.Second)
		test(d)
	})
}

// start starts a replica, and gives it a second to announce its job.
func (d *drill) start(task func(context.Context) error) (stop func()) {
	client := d.client()
	locker, err := schedule.NewLocker(client)
	d.must(err)
	scheduler, err := locker.NewScheduler(gocron.WithLocation(time.UTC),
		gocron.WithLimitConcurrentJobs(2, gocron.LimitModeWait),
		gocron.WithGlobalJobOptions(d.options...))
	d.must(err)
	_, err = scheduler.NewJob(gocron.CronJob(d.crontab, false), gocron.NewTask(task),
		gocron.WithName("sync"))
	d.must(err)
	scheduler.Start()
	stop = sync.OnceFunc(func() {
		_ = scheduler.Shutdown() // times out if a run hangs
		d.must(client.Close())
		d.nodes.Node(0).Cut(client) // the process ends
	})
	d.Cleanup(stop)
	synctest.Sleep(time.Second)
	return stop
}

// work is the task that succeeds.
func (d *drill) work(ctx context.Context) error {
	tick, _ := schedule.TickFromContext(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.finished = append(d.finished, tick.At.UTC().Format("15:04"))
	return nil
}

// step runs a command that must succeed, and gives it a second to take effect.
func (d *drill) step(args ...string) {
	d.Helper()
	d.call(args...).want(d.T, exitOK)
	synctest.Sleep(time.Second)
}

func (d *drill) wantFinished(want ...string) {
	d.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if got := slices.Sorted(slices.Values(d.finished)); !slices.Equal(got, want) {
		d.Errorf("got the finished ticks %q, want %q", got, want)
	}
}

func TestTheStepsForAFailingJobFinishEachTickOnce(t *testing.T) {
	withDrill(t, "* * * * *", func(d *drill) {
		stop := d.start(func(context.Context) error { return errors.New("disk full") })
		synctest.Sleep(2 * time.Minute)
		d.call("why", "sync", "00:01").want(d.T, exitOK, "disk full")
		d.step("pause", "sync", "disk")
		synctest.Sleep(time.Minute)
		stop()
		d.start(d.work)
		d.step("rerun", "sync", "00:01")
		d.step("resume", "sync")
		for _, status := range []string{"failed", "paused"} {
			d.step("rerun-all", "-since=2h", "-match=sync", "-status="+status, "-yes")
		}
		synctest.Sleep(time.Minute)
		d.wantFinished("00:01", "00:02", "00:03", "00:04")
	})
}

func TestTheStepsForAHangingRunBringTheJobBack(t *testing.T) {
	withDrill(t, "*/5 * * * *", func(d *drill) {
		d.options = append(d.options, schedule.RepeatUnfinished(true))
		stop := d.start(func(context.Context) error {
			<-d.Context().Done()
			return nil
		})
		synctest.Sleep(10 * time.Minute)
		d.step("pause", "sync")
		d.step("cancel", "sync")
		d.call("why", "sync", "00:05").want(d.T, exitOK, "running")
		stop()
		d.start(d.work)
		synctest.Sleep(time.Minute)
		d.step("resume", "sync")
		d.wantFinished()
		d.step("rerun", "sync", "00:05")
		d.step("rerun", "sync", "00:10")
		synctest.Sleep(5 * time.Minute)
		d.wantFinished("00:05", "00:10", "00:15")
	})
}

func TestTheStepsForMissedTicksRerunTheNewestAfterItsGrace(t *testing.T) {
	withDrill(t, "*/5 * * * *", func(d *drill) {
		stop := d.start(d.work)
		stop()
		synctest.Sleep(11 * time.Minute)
		d.start(d.work)
		synctest.Sleep(2 * time.Minute)
		d.step("rerun-all", "-since=2h", "-yes")
		d.wantFinished("00:05")
		d.call("rerun", "sync", "00:10").want(d.T, exitOther, "open", "after its Grace")
		synctest.Sleep(4 * time.Minute)
		d.step("rerun-all", "-since=2h", "-yes")
		d.wantFinished("00:05", "00:10", "00:15")
	})
}

func TestTheStepsAfterARestartOfRedisRerunTheLostTicks(t *testing.T) {
	withDrill(t, "*/5 * * * *", func(d *drill) {
		d.start(d.work)
		d.nodes.Node(0).Stop()
		synctest.Sleep(6 * time.Minute)
		d.call("nodes").want(d.T, exitNoQuorum)
		d.nodes.Node(0).Start()
		synctest.Sleep(2 * time.Minute)
		d.step("rerun-all", "-since=2h", "-yes")
		d.wantFinished()
		d.step("rerun-all", "-since=2h", "-status=lost", "-match=sync", "-yes")
		d.wantFinished("00:05")
	})
}

func TestTheStepsToDropACatchUpWorkWhileAllReplicasAreDown(t *testing.T) {
	withDrill(t, "*/5 * * * *", func(d *drill) {
		d.options = append(d.options, schedule.RepeatUnfinished(true))
		stop := d.start(d.work)
		stop()
		synctest.Sleep(6 * time.Minute)
		d.call("drop", "sync").want(d.T, exitOK, "pause the job", "resume the job")
		d.step("pause", "sync")
		d.start(d.work)
		synctest.Sleep(time.Minute)
		d.call("history", "sync").want(d.T, exitOK, "catch-up")
		d.step("drop", "sync")
		d.step("resume", "sync")
		synctest.Sleep(5 * time.Minute)
		d.wantFinished("00:10")
	})
}
