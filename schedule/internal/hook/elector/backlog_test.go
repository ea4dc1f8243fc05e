package elector_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// joinWithoutGocron starts an Elector that writes to the election's log, and waits a second.
func (e *election) joinWithoutGocron() (c contender) {
	var err error
	c.client, err = e.nodes.Client(e.config)
	e.ok(err)
	c.Elector, err = schedule.NewElector(c.client, "cron", e.opts...)
	e.ok(err)
	e.Cleanup(func() { _ = c.Close() })
	time.Sleep(time.Second)
	return c
}

// askFor asks for n new jobs, one after each gap. It returns a function that waits for the answers,
// and counts the runs.
func (e *election) askFor(c contender, n int, gap time.Duration) (wait func() int) {
	var calls sync.WaitGroup
	var runs atomic.Int32
	for i := range time.Duration(n) {
		job, cancel := context.WithCancel(e.Context())
		e.Cleanup(cancel)
		calls.Go(func() {
			time.Sleep(i * gap)
			if c.IsLeader(job) == nil {
				runs.Add(1)
			}
		})
	}
	return func() int {
		calls.Wait()
		return int(runs.Load())
	}
}

// The leader starts 2,000 crontabs by 2:00.2. The nodes are silent for 13 s from just before 2:19.
func TestALeadersBurstDoesNotShortenTheWaitOfALaterTick(t *testing.T) {
	t.Parallel()
	inElection(t, "on the only replica", func(e *election) {
		only := e.joinWithoutGocron()
		e.sleepUntil(time.Minute)
		e.askFor(only, 1, 0)()
		e.sleepUntil(2 * time.Minute)
		e.askFor(only, 2000, 100*time.Microsecond)()
		e.sleepUntil(138900 * time.Millisecond)
		e.cut(only)
		e.sleepUntil(139 * time.Second)
		wait := e.askFor(only, 1, 0)
		time.Sleep(13 * time.Second)
		for _, n := range e.nodes.Nodes() {
			n.Heal()
		}
		if wait() != 1 {
			e.Errorf("the tick of 2:19 has not run; log: %q", e.log.Lines("WARN"))
		}
	})
}

// The leader runs the 450 ticks of 1:00 at once, and a job of 1:01. Its successor asks until 1:03.6.
func TestASlowSuccessorRefusesTheRestOfItsBurstAfterALaterMark(t *testing.T) {
	t.Parallel()
	inElection(t, "with a warning", func(e *election) {
		leader, standby := e.joinWithoutGocron(), e.joinWithoutGocron()
		e.sleepUntil(time.Minute)
		wait := e.askFor(standby, 450, 8*time.Millisecond)
		e.askFor(leader, 1, 0)()
		e.sleepUntil(61 * time.Second)
		e.askFor(leader, 1, 0)()
		e.ok(leader.Close())
		e.runs.Add(int32(wait()))
		e.want(0, "tick may not have run")
	})
}

// askAlways asks for each of 140 jobs once a second, from 1:00 until the given time.
func (e *election) askAlways(c contender, until time.Duration) {
	for i := range time.Duration(140) {
		job, cancel := context.WithCancel(e.Context())
		e.Cleanup(cancel)
		go func() {
			for at := time.Minute + i*7*time.Millisecond; at < until; at += time.Second {
				e.sleepUntil(at)
				_ = c.IsLeader(job)
			}
		}()
	}
}

// The leader starts a job in each second from 1:00 to 1:10. The standby is asked until 1:13.
func TestABusyStandbyDoubtsOnlyTheTicksSinceTheLastJob(t *testing.T) {
	t.Parallel()
	const warning = `tick may not have run" name=cron since=2000-01-01T00:01:09.000`
	play := func(e *election) (leader, standby contender) {
		leader, standby = e.joinWithoutGocron(), e.joinWithoutGocron()
		e.askAlways(standby, 73*time.Second)
		for at := time.Minute; at <= 70*time.Second; at += time.Second {
			e.sleepUntil(at)
			e.askFor(leader, 1, 0)()
		}
		e.sleepUntil(73 * time.Second)
		return leader, standby
	}
	inElection(t, "as the next leader", func(e *election) {
		leader, _ := play(e)
		e.ok(leader.Close())
		time.Sleep(time.Second)
		e.want(0, warning)
	})
	inElection(t, "when it stops", func(e *election) {
		_, standby := play(e)
		e.ok(standby.Close())
		e.want(0, warning)
	})
	inElection(t, "none when it stops beside a new leader that works", func(e *election) {
		leader, standby := play(e)
		e.cut(standby) // so that it does not win
		e.ok(leader.Close())
		e.askFor(e.joinWithoutGocron(), 1, 0)()
		e.heal()
		e.ok(standby.Close())
		e.want(0, "")
	})
}

// wantDoubts checks the number of runs, and that at most one replica has warned.
func (e *election) wantDoubts(runs int32) {
	e.Helper()
	if got := e.log.Lines("level=WARN"); len(got) > 1 || e.runs.Load() != runs {
		e.Errorf("%d runs and %d warnings, want %d and at most 1: %q", e.runs.Load(), len(got), runs, got)
	}
}

// Every tick runs on time, and the leader stops at 1:45, when nothing is due or running. Only its
// successor may suspect that it had a queue.
func TestOtherStandbysDoNotWarnAfterAQuietDeploy(t *testing.T) {
	t.Parallel()
	inElection(t, "40 crontabs that take gocron 40 ms", func(e *election) {
		all := []contender{e.joinWithoutGocron(), e.joinWithoutGocron(), e.joinWithoutGocron(),
			e.joinWithoutGocron()}
		tick := func(at time.Duration, replicas []contender) {
			e.sleepUntil(at)
			var waits []func() int
			for _, r := range replicas {
				waits = append(waits, e.askFor(r, 40, time.Millisecond))
			}
			for _, wait := range waits {
				e.runs.Add(int32(wait()))
			}
		}
		tick(time.Minute, all)
		e.sleepUntil(105 * time.Second)
		e.ok(all[0].Close())
		tick(2*time.Minute, all[1:])
		e.wantDoubts(80)
	})
	inElection(t, "two quick crontabs and one slot", func(e *election) {
		e.slots = gocron.LimitModeWait
		all := []contender{e.join(), e.join(), e.join(), e.join()}
		for _, r := range all {
			_, err := r.NewJob(e.when(), gocron.NewTask(func() { e.runs.Add(1) }))
			e.ok(err)
		}
		e.sleepUntil(105 * time.Second)
		e.ok(all[0].StopJobs())
		e.ok(all[0].Close())
		e.sleepUntil(125 * time.Second)
		e.wantDoubts(4)
	})
}

// The tick of 1:20 waits for the leader's only slot, and starts at 2:00. The standby stops at 5:00.
func TestAStandbyThatStopsDoubtsNoTickThatTheLeaderHasStartedSince(t *testing.T) {
	t.Parallel()
	inElection(t, "from its queue", func(e *election) {
		e.slots = gocron.LimitModeWait
		e.crontab("20 1 0 * * *")
		both := []contender{e.join(), e.join()}
		for _, r := range both {
			_, err := r.NewJob(gocron.CronJob("0 1 0 * * *", true),
				gocron.NewTask(time.Sleep, time.Minute))
			e.ok(err)
		}
		time.Sleep(300 * time.Millisecond)
		late := e.join()
		_, err := late.NewJob(gocron.CronJob("0 1 0 * * *", true),
			gocron.NewTask(time.Sleep, time.Minute))
		e.ok(err)
		e.sleepUntil(5 * time.Minute)
		e.ok(late.StopJobs())
		e.ok(late.Close())
		e.want(1, "")
	})
}
