package wrapper_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/testing/fleettest"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestAWaitingSingletonWaitsOnAnyNumberOfReplicas(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				for _, name := range lockertest.Names(replicas) {
					f.program(name).add(gocron.CronJob("1,2,3 * * * *", false), 150*time.Second,
						gocron.WithSingletonMode(gocron.LimitModeWait))
				}
				f.UntilMinute(8)
				f.WantRunsAfter(0, time.Minute, 210*time.Second)
				f.WantReports()
			})
		})
	}
}

func TestAnUpdateDuringAWaitKeepsTheNextTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p, waits := f.program("a"), gocron.WithSingletonMode(gocron.LimitModeWait)
		job := p.add(lockertest.EveryMinute(), 100*time.Second, waits)
		f.UntilMinute(2.25)
		p.add(lockertest.EveryMinute(), 0, waits, gocron.WithIdentifier(job.ID()))
		f.UntilMinute(3.5)
		f.WantRunsAfter(170*time.Second, 3*time.Minute)
	})
}

func TestGocronsQueueStaysBoundedInAnOutage(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
		const jobs = 5
		for _, name := range lockertest.Names(jobs) {
			p.Job(name, gocron.DurationJob(5*time.Second), time.Second, 0)
		}
		f.Cut(p.Client)
		p.add(immediately(), 0)
		f.CutBetween(0, 10, p.Client)
		if got, most := p.JobsWaitingInQueue(), 10*jobs; got > most {
			f.Errorf("%d calls are queued, want at most %d", got, most)
		}
		f.UntilMinute(11.01)
		if got := f.Record.Runs("job"); len(got) != 1 {
			f.Errorf("the immediate job has the runs %v, want one", got)
		}
		p.wantWarning("a manual run is still waiting")
	})
}

func TestRunNowFailsWhileTooManyCallsWait(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
		job := p.add(lockertest.EveryHour(), 0)
		f.Cut(p.Client)
		for range 1000 {
			f.Must(job.RunNow())
		}
		synctest.Wait()
		if err := job.RunNow(); !errors.Is(err, gocron.ErrSchedulerBusy) {
			f.Errorf("got %v, want ErrSchedulerBusy", err)
		}
	})
}

func TestRemindersOfOneNameEachRunOrAreReported(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a, b := f.program("a"), f.program("b")
		for _, at := range []time.Duration{5 * time.Minute, time.Minute, 70 * time.Second} {
			a.add(f.oneTimeAt(at), time.Minute)
			b.add(f.oneTimeAt(at), time.Minute)
		}
		f.UntilMinute(4)
		a.wantOnly("WARN", "one-time jobs share a name")
		_, err := a.NewJob(f.oneTimeAt(5*time.Minute), emptyTask(), gocron.WithName("job"))
		f.wantRemedy(err, "WithName")
		f.UntilMinute(4.9)
		fleettest.RestartEmpty(f.Nodes, time.Minute)
		f.UntilMinute(8)
		f.WantRunsAfter(0, time.Minute, 2*time.Minute)
		f.WantReports("5 lost")
	})
}

func TestAOneTimeJobThatStopJobsLeavesOutIsReported(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(f.oneTimeAt(5*time.Minute), 0)
		f.Must(p.StopJobs())
		f.UntilMinute(7)
		p.Start()
		f.UntilMinute(8)
		f.WantReports("5 missed")
	})
}

func TestAFirstIntervalThatIsOlderThanTheNodesIsReported(t *testing.T) {
	withFleet(t, func(f *fleet) {
		fleettest.RestartEmpty(f.Nodes, 12*time.Minute)
		f.program("a").add(gocron.DurationJob(10*time.Minute), 0,
			gocron.WithStartAt(gocron.WithStartDateTime(f.At(18*time.Minute))))
		f.UntilMinute(25)
		f.WantReports("10 lost")
	})
}

func TestLikelyMistakesGetOneWarningEach(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		f.Nodes.StepClock(p.Client, 40*time.Second)
		for range 3 {
			s, err := p.Locker.NewScheduler(gocron.WithLocation(time.UTC))
			f.Must(err)
			defer s.Shutdown()
			_, err = s.NewJob(lockertest.EveryHour(), emptyTask(), gocron.WithName("job"))
			f.Must(err)
			s.Start()
		}
		f.UntilMinute(3)
		p.wantWarning("clock differs")
		if got := p.log.Lines("two schedulers"); len(got) != 1 {
			f.Errorf("got %q, want one line about two schedulers", got)
		}
	})
}

func TestAnUpdateWithTheSameScheduleCostsNoTick(t *testing.T) {
	t.Parallel()
	t.Run("while the tick waits for Redis", func(t *testing.T) {
		withFleet(t, func(f *fleet) {
			p := f.program("a")
			job := p.add(lockertest.EveryMinute(), 0)
			go f.CutBetween(0.99, 1.1, p.Client)
			f.UntilMinute(1.05)
			p.add(lockertest.EveryMinute(), 0, gocron.WithIdentifier(job.ID()))
			f.UntilMinute(3.5)
			if got := f.Record.Runs("job"); len(got) != 3 {
				f.Errorf("got the runs %v, want three", got)
			}
		})
	})
	t.Run("while the tick is queued", func(t *testing.T) {
		withFleet(t, func(f *fleet) {
			p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
			job := p.addTask(emptyTask())
			p.Job("other", f.oneTimeAt(4*time.Minute), time.Second, 4*time.Minute)
			for _, minute := range []float64{6, 7} {
				f.UntilMinute(minute)
				p.addTask(gocron.NewTask(p.work), gocron.WithIdentifier(job.ID()))
			}
			f.UntilMinute(10)
			f.WantRunsAfter(0, 4*time.Minute, 5*time.Minute)
		})
	})
}

func TestTheReminderThatWasAddedFirstWaitsToo(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(f.oneTimeAt(70*time.Second), 0)
		p.add(f.oneTimeAt(time.Minute), time.Minute)
		f.UntilMinute(3)
		f.WantRunsAfter(0, time.Minute, 2*time.Minute)
	})
}

func TestQueuedTicksOfADrainingReplicaStandBackTogether(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
		ctx, cancel := context.WithCancel(f.Context())
		for _, name := range lockertest.Names(2) {
			_, err := p.NewJob(lockertest.EveryMinute(), gocron.NewTask(p.work, ctx), gocron.WithName(name))
			f.Must(err)
		}
		cancel()
		f.UntilMinute(1.9)
		f.WantRunsAfter(0, 75*time.Second, 75*time.Second)
	})
}

func TestAReminderWithALongGraceOutlastsAnOutage(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.Job("job", f.oneTimeAt(time.Minute), time.Minute, 0)
		p.add(f.oneTimeAt(time.Hour), 0)
		f.CutBetween(0.9, 2, p.Client)
		f.UntilMinute(3)
		f.WantRunsAfter(0, 2*time.Minute)
	})
}

func TestTicksThatALimitKeepsDroppingAreReported(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeReschedule))
		p.Job("backup", gocron.CronJob("50 * * * *", false), time.Second, 20*time.Minute)
		p.add(lockertest.EveryHour(), 0)
		f.UntilMinute(3*60 + 15)
		if got := f.CountReported(); got != 3 {
			f.Errorf("got the reports %q, want three ticks", f.Reports())
		}
	})
}

func TestAnOldOutageCostsNoTickInALongQueue(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
		p.Job("backup", gocron.CronJob("10 * * * *", false), time.Second, 8*time.Minute)
		p.Job("poll", lockertest.EveryMinute(), time.Second, 0)
		p.add(gocron.CronJob("11 * * * *", false), 0)
		f.CutBetween(9.8, 12.8, p.Client)
		f.UntilMinute(80)
		if got := f.Record.Runs("job"); len(got) != 1 {
			f.Errorf("got the runs %v, want that of the second hour", got)
		}
	})
}

func TestAnUpdateRunsNoTickFromWhileTheContextHadEnded(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		ctx, cancel := context.WithCancel(f.Context())
		job := p.add(lockertest.EveryMinute(), 0, gocron.WithContext(ctx))
		f.UntilMinute(1.5)
		cancel()
		f.UntilMinute(3.25)
		p.add(lockertest.EveryMinute(), 0, gocron.WithIdentifier(job.ID()))
		f.UntilMinute(4.5)
		f.WantRunsAfter(0, time.Minute, 4*time.Minute)
	})
}

func TestAnEmptyRestartReportsNoDroppedTickThatAnotherReplicaRan(t *testing.T) {
	withFleet(t, func(f *fleet) {
		limit := gocron.WithLimitConcurrentJobs(1, gocron.LimitModeReschedule)
		busy, idle := f.program("busy", limit), f.program("idle", limit)
		busy.Job("backup", f.oneTimeAt(19*time.Minute), time.Second, 2*time.Minute)
		busy.add(gocron.DurationJob(10*time.Minute), 0)
		idle.add(gocron.DurationJob(10*time.Minute), 0)
		f.UntilMinute(25)
		runs := f.Record.Runs("job")
		if last := runs[len(runs)-1]; last.Replica != "idle" || !last.At.Equal(f.At(20*time.Minute)) {
			f.Fatalf("the last run is %v, want that of minute 20 on the idle replica", last)
		}
		fleettest.RestartEmpty(f.Nodes, time.Second)
		f.UntilMinute(45)
		for _, e := range f.Missed() {
			if !e.Tick.At.After(f.At(20 * time.Minute)) {
				f.Errorf("got the report %v", e.Err)
			}
		}
	})
}
