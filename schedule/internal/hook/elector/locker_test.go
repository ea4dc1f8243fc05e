package elector_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// asLocker runs a subtest whose replicas use AsLocker.
func asLocker(t *testing.T, name string, test func(*election)) {
	inElection(t, name, func(e *election) {
		e.locker = true
		test(e)
	})
}

// addLocal adds a job that bypasses the locker.
func (e *election) addLocal(c contender, crontab string, task func()) {
	_, err := c.NewJob(gocron.CronJob(crontab, true), gocron.NewTask(task),
		gocron.WithDisabledDistributedJobLocker(true))
	e.ok(err)
}

func TestALockerTakesOverATickBesideALocalJob(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]gocron.JobOption{
		"a plain job":         nil,
		"a singleton":         {gocron.WithSingletonMode(gocron.LimitModeReschedule)},
		"a waiting singleton": {gocron.WithSingletonMode(gocron.LimitModeWait)},
	} {
		asLocker(t, name, func(e *election) {
			e.jobOpts = opts
			leader, standby := e.join(), e.join()
			e.sleepUntil(110500 * time.Millisecond)
			var localRuns atomic.Int32
			e.addLocal(standby, "* * * * * *", func() { localRuns.Add(1) })
			e.sleepUntil(119 * time.Second)
			e.cut(leader)
			e.sleepUntil(170500 * time.Millisecond)
			e.want(2, "started late")
			if got := localRuns.Load(); got != 60 {
				e.Errorf("got %d runs of the local job, want 60", got)
			}
		})
	}
}

// The standby is asked for the tick of 00:01 at 00:02, when its job has no tick.
func TestALockerTakesOverNoTickFromAQueue(t *testing.T) {
	t.Parallel()
	asLocker(t, "that moves on at a whole minute", func(e *election) {
		e.slots = gocron.LimitModeWait
		e.crontab("0 1 * * * *")
		leader, standby := e.join(), e.join()
		e.addLocal(standby, "58 0 * * * *", func() { time.Sleep(62 * time.Second) })
		e.sleepUntil(125 * time.Second)
		e.ok(leader.Close())
		e.sleepUntil(170 * time.Second)
		e.want(1, "took over")
	})
}

// The tick of 00:01 waits behind a long run, while another replica leads and runs that tick.
func TestALeaderThatReturnsRepeatsNoQueuedTick(t *testing.T) {
	t.Parallel()
	inEachElection(t, "under a limit", func(e *election) {
		e.slots = gocron.LimitModeWait
		former, other := e.join(), e.join()
		_, err := former.NewJob(gocron.CronJob("50 0 * * * *", true),
			gocron.NewTask(time.Sleep, 40400*time.Millisecond))
		e.ok(err)
		e.sleepUntil(55 * time.Second)
		e.ok(former.Resign(e.Context()))
		e.sleepUntil(70 * time.Second)
		e.ok(other.Close())
		e.sleepUntil(110 * time.Second)
		e.want(1, "may not have run")
		e.sleepUntil(130 * time.Second)
		e.want(2, "took over")
	})
}
