package elector_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
)

const idleWarning = "the leader's scheduler has started no job"

func (e *election) interval(d time.Duration) {
	e.when = func() gocron.JobDefinition { return gocron.DurationJob(d) }
}

// addJob adds a job whose runs are not counted.
func (e *election) addJob(c contender, when gocron.JobDefinition) {
	_, err := c.NewJob(when, gocron.NewTask(func() {}))
	e.ok(err)
}

// wantIdleWarnings checks that the log has n warnings of an idle leader, and no other warning.
func (e *election) wantIdleWarnings(n int) {
	e.Helper()
	all := e.log.Lines("level=WARN")
	if len(all) != n || len(e.log.Lines(idleWarning)) != n {
		e.Errorf("got %q, want %d warnings of an idle leader", all, n)
	}
}

func TestAStandbyWarnsOnceOfAnIdleLeader(t *testing.T) {
	t.Parallel()
	inEachElection(t, "the leader has never run a job", func(e *election) {
		e.ok(e.joinAsWorker().StopJobs())
		e.join()
		e.sleepUntil(150 * time.Second)
		e.want(0, "since=2000-01-01T00:01:00.000Z until=2000-01-01T00:02:00.000Z")
		e.wantIdleWarnings(1)
	})
	inEachElection(t, "StopJobs with several jobs, twice", func(e *election) {
		leader := e.join()
		for _, r := range []contender{leader, e.join()} {
			e.addJob(r, gocron.CronJob("*/2 * * * *", false))
		}
		e.sleepUntil(70 * time.Second)
		e.ok(leader.StopJobs())
		e.sleepUntil(280 * time.Second)
		e.wantIdleWarnings(1)
		leader.Start()
		e.sleepUntil(370 * time.Second)
		e.ok(leader.StopJobs())
		e.sleepUntil(13 * time.Minute)
		e.wantIdleWarnings(2)
	})
	inEachElection(t, "StopJobs with an interval", func(e *election) {
		e.interval(45 * time.Second)
		leader := e.join()
		time.Sleep(400 * time.Millisecond)
		e.join()
		e.sleepUntil(time.Minute)
		e.ok(leader.StopJobs())
		e.sleepUntil(5 * time.Minute)
		e.wantIdleWarnings(1)
	})
	inEachElection(t, "a crontab with pauses", func(e *election) {
		e.crontab("0 20-25 * * * *")
		leader := e.join()
		e.join()
		e.sleepUntil(82*time.Minute + 30*time.Second)
		e.ok(leader.StopJobs())
		e.sleepUntil(85 * time.Minute)
		e.wantIdleWarnings(1)
	})
	inEachElection(t, "only the standby has a crontab", func(e *election) {
		e.crontab("0 */2 * * * *")
		e.joinAsWorker()
		e.addJob(e.join(), gocron.CronJob("1-59/2 * * * *", false))
		e.sleepUntil(6 * time.Minute)
		e.wantIdleWarnings(1)
	})
	inEachElection(t, "a singleton skips ticks in each run", func(e *election) {
		e.crontab("0 0 3 * * *")
		for _, r := range []contender{e.join(), e.join()} {
			_, err := r.NewJob(gocron.CronJob("0 * * * * *", true),
				gocron.NewTask(time.Sleep, 160*time.Second),
				gocron.WithSingletonMode(gocron.LimitModeReschedule))
			e.ok(err)
		}
		e.sleepUntil(410 * time.Second)
		e.want(0, "as in singleton mode")
		e.wantIdleWarnings(1)
	})
}

// A standby cannot tell these leaders from one that has stopped its jobs.
func TestTheWarningOfAnIdleLeaderIsTrueOfHealthyPrograms(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cause  string // what the advice must name
		option gocron.JobOption
		takes  time.Duration
	}{
		{"WithLimitedRuns", gocron.WithLimitedRuns(1), 0},
		{"WithIntervalFromCompletion", gocron.WithIntervalFromCompletion(), 5 * time.Minute},
		{"singleton mode", gocron.WithSingletonMode(gocron.LimitModeReschedule), 5 * time.Minute},
	} {
		inEachElection(t, c.cause, func(e *election) {
			e.crontab("0 0 3 * * *")
			task := gocron.NewTask(func(ctx context.Context) { clock.Sleep(ctx, c.takes) })
			for _, r := range []contender{e.join(), e.join()} {
				_, err := r.NewJob(gocron.DurationJob(47*time.Second), task, c.option)
				e.ok(err)
			}
			e.sleepUntil(13 * time.Minute)
			e.wantIdleWarnings(1)
			e.want(0, c.cause)
			if got := e.log.Lines("may not have run"); len(got) > 0 {
				e.Errorf("got %q, want no doubt about a tick, because none was lost", got)
			}
		})
	}
}

func TestAStandbyDoesNotBlameAWorkingLeader(t *testing.T) {
	t.Parallel()
	inEachElection(t, "RunNow twice on the standby", func(e *election) {
		e.crontab("0 0 3 * * *")
		e.joinAsWorker()
		standby := e.join()
		for range 2 {
			e.ok(standby.Jobs()[0].RunNow())
			time.Sleep(time.Minute)
		}
		e.want(0, "")
	})
	inEachElection(t, "the standby's interval ends on whole minutes", func(e *election) {
		e.interval(2 * time.Minute)
		e.join()
		e.sleepUntil(time.Minute)
		e.join()
		e.sleepUntil(460 * time.Second)
		e.want(3, "")
	})
}

// The standby starts gocron in second :00, so "@every" is due on whole minutes there.
func TestAStandbyDoesNotTakeAnIntervalForACrontab(t *testing.T) {
	t.Parallel()
	atStart := []gocron.JobOption{gocron.WithStartAt(gocron.WithStartImmediately())}
	for _, setup := range []time.Duration{0, 3 * time.Second} {
		for extra, opts := range [][]gocron.JobOption{nil, atStart} {
			inEachElection(t, fmt.Sprint(setup, " of setup, runs at the start: ", extra), func(e *election) {
				e.crontab("@every 2m")
				e.jobOpts = opts
				e.join()
				e.setup = setup
				e.sleepUntil(60400*time.Millisecond - setup)
				e.join()
				e.sleepUntil(460 * time.Second)
				e.want(3+int32(extra), "")
			})
		}
	}
}

func TestAnIntervalSurvivesDeploysOnlyWithACommonStartTime(t *testing.T) {
	t.Parallel()
	deployOften := func(e *election) {
		e.interval(time.Minute)
		old := e.join()
		for range 4 {
			time.Sleep(45 * time.Second)
			next := e.join()
			e.ok(old.Close())
			e.ok(old.StopJobs())
			old = next
		}
	}
	inEachElection(t, "without a start time", func(e *election) {
		deployOften(e)
		e.want(0, "")
	})
	inEachElection(t, "with a start time", func(e *election) {
		start := gocron.WithStartDateTimePast(time.Now().Add(-50 * time.Second))
		e.jobOpts = []gocron.JobOption{gocron.WithStartAt(start)}
		deployOften(e)
		e.want(3, "")
	})
}
