package wrapper_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/hook/wrapper"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestNewSchedulerAlignsIntervalsAcrossDeploys(t *testing.T) {
	t.Parallel()
	for name, when := range map[string]gocron.JobDefinition{
		"DurationJob": gocron.DurationJob(time.Minute), "@every": gocron.CronJob("@every 1m", false),
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.SleepUntil(13 * time.Second)
				for _, name := range lockertest.Names(5) {
					p := f.program(name)
					p.add(when, 0)
					time.Sleep(40 * time.Second)
					p.Stop()
					p.wantNoWarning()
				}
				f.WantRunsAfter(0, time.Minute, 2*time.Minute, 3*time.Minute)
				f.WantReports()
			})
		})
	}
}

func TestNewSchedulerShowsTheFirstRunOfAnInterval(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(7)
		zone := time.FixedZone("east", 2*60*60)
		start := gocron.WithStartAt(gocron.WithStartDateTimePast(f.At(3 * time.Minute).In(zone)))
		for name, c := range map[string]struct {
			option gocron.SchedulerOption
			want   time.Duration
		}{
			"aligned":           {gocron.WithGlobalJobOptions(), 10 * time.Minute},
			"with a start time": {gocron.WithGlobalJobOptions(start), 13 * time.Minute},
			"with limited runs": {gocron.WithGlobalJobOptions(gocron.WithLimitedRuns(1)), 17 * time.Minute},
			"under a limit":     {gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait), 10 * time.Minute},
			"without the locker": {gocron.WithGlobalJobOptions(
				gocron.WithDisabledDistributedJobLocker(true)), 17 * time.Minute},
		} {
			p := f.program("a", gocron.WithLocation(zone), c.option)
			got, err := p.add(gocron.DurationJob(10*time.Minute), 0).NextRun()
			if want := f.At(c.want).In(zone); err != nil || !got.Equal(want) || got.Location() != zone {
				f.Errorf("%s: the first run is at %v (%v), want %v", name, got, err, want)
			}
		}
	})
}

func TestNewSchedulerReportsAMissedIntervalAcrossAnUpdate(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		p := f.program("a")
		when := gocron.DurationJob(10 * time.Minute)
		job := p.add(when, 0)
		f.CutBetween(19.9, 20.6, p.Client)
		_, err := p.Update(job.ID(), when, emptyTask(), gocron.WithName("job"))
		f.Must(err)
		f.UntilMinute(23)
		f.WantReports("20 missed")
	})
}

func TestNewSchedulerRejectsJobsThatCannotWork(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(0.5)
		p := f.program("a")
		kept := p.add(lockertest.EveryMinute(), 0)
		noon := gocron.NewAtTimes(gocron.NewAtTime(12, 0, 0))
		hook := new(schedule.Elector).AsLocker()
		for remedy, c := range map[string]struct {
			when   gocron.JobDefinition
			option gocron.JobOption
		}{
			"gocron.DurationJob": {gocron.DurationRandomJob(time.Minute, time.Hour),
				gocron.WithTags()},
			"WithIntervalFromCompletion": {lockertest.EveryHour(), gocron.WithIntervalFromCompletion()},
			"WithStartAtGrace":           {lockertest.EveryHour(), gocron.WithStartAtGrace(time.Minute)},
			"WithDistributedJobLocker":   {lockertest.EveryHour(), gocron.WithDistributedJobLocker(hook)},
			"WithStartDateTimePast":      {gocron.DailyJob(2, noon), gocron.WithTags()},
			"at least 100ms":             {gocron.DurationJob(99 * time.Millisecond), gocron.WithTags()},
		} {
			_, err := p.Update(kept.ID(), c.when, emptyTask(), c.option)
			f.wantRemedy(err, remedy)
			_, err = p.NewJob(c.when, emptyTask(), c.option, gocron.WithDisabledDistributedJobLocker(true))
			f.Must(err)
		}
		faked := f.program("b", gocron.WithClock(clockwork.NewFakeClock()))
		_, err := faked.NewJob(lockertest.EveryHour(), emptyTask())
		f.wantRemedy(err, "WithClock")
		_, err = p.Locker.NewScheduler(gocron.WithDistributedLocker(hook))
		f.wantRemedy(err, "WithDistributedLocker")
		_, err = p.Locker.NewScheduler(gocron.WithDistributedElector(new(schedule.Elector)))
		f.wantRemedy(err, "WithDistributedElector")
		_, err = p.Locker.NewScheduler(nil)
		f.wantRemedy(err, "option 1 is nil")
		if _, err := p.Locker.NewScheduler(gocron.WithLocation(nil)); err != gocron.ErrWithLocationNil {
			f.Errorf("got %v for a nil location, want gocron's error itself", err)
		}
		if _, err := p.NewJob(lockertest.EveryHour(), nil); !errors.Is(err, gocron.ErrNewJobTaskNil) {
			f.Errorf("got %v for a nil task, want gocron's error", err)
		}
		f.UntilMinute(1.5)
		f.WantRunsAfter(0, time.Minute)
	})
}

func TestNewSchedulerFreesTheNameOfARemovedJob(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		for range 50 {
			job := p.add(lockertest.EveryHour(), 0)
			_, err := p.NewJob(lockertest.EveryMinute(), emptyTask(), gocron.WithName("job"))
			f.wantRemedy(err, "WithName")
			f.Must(p.RemoveJob(job.ID()))
			p.add(lockertest.EveryHour(), 0, gocron.WithTags("tag"))
			p.RemoveByTags("tag")
		}
		p.wantNothingLeft()
	})
}

func TestNewSchedulerLetsALastRunAddItsSuccessor(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"one-time job", "limited runs"} {
		t.Run(kind, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				ended := make(chan error, 3)
				var add func(ctx context.Context, left int)
				add = func(ctx context.Context, left int) {
					when := gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(time.Now().Add(time.Minute)))
					opts := []gocron.JobOption{gocron.WithName("job")}
					if kind == "limited runs" {
						when = gocron.DurationJob(time.Minute)
						opts = append(opts, gocron.WithLimitedRuns(1))
					}
					if left > 0 {
						_, err := p.NewJob(when, gocron.NewTask(add, left-1), opts...)
						time.Sleep(time.Second)
						ended <- errors.Join(err, ctx.Err())
					}
				}
				add(f.Context(), 3)
				for range 3 {
					f.Must(<-ended)
				}
				f.UntilMinute(70)
				p.wantNothingLeft()
				f.WantReports()
			})
		})
	}
}

func TestNewSchedulerReportsAOneTimeJobBeforeItRemovesIt(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(f.oneTimeAt(2*time.Minute), 0)
		f.CutBetween(1.9, 3, p.Client)
		f.UntilMinute(6)
		f.WantReports("2 missed")
	})
}

func TestNewSchedulerReplacesAJobWithTheSameIdentifier(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(0.5)
		p := f.program("a")
		id := gocron.WithIdentifier(uuid.New())
		p.add(lockertest.EveryMinute(), 0, id)
		p.add(gocron.DurationJob(2*time.Minute), 0, id)
		f.UntilMinute(4.5)
		f.WantRunsAfter(0, 2*time.Minute, 4*time.Minute)
		p.wantNoWarning()
	})
}

func TestNewSchedulerMayBeUsedConcurrently(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		var callers sync.WaitGroup
		for i := range 8 {
			callers.Go(func() {
				name := gocron.WithName(fmt.Sprint("job-", i))
				for range 10 {
					job, err := p.NewJob(lockertest.EverySecond(), emptyTask(), name, atStart())
					if err != nil {
						f.Error(err)
						return
					}
					p.Start()
					time.Sleep(333 * time.Millisecond)
					_, err = p.Update(job.ID(), lockertest.EveryMinute(), emptyTask(), name)
					if err := errors.Join(err, job.RunNow(), p.RemoveJob(job.ID())); err != nil {
						f.Error(err)
					}
				}
			})
		}
		callers.Wait()
		f.UntilMinute(1) // RemoveJob does not wait for a run that RunNow has started
		p.wantNothingLeft()
	})
}

// A runningMonitor calls RunNow for each new job.
type runningMonitor struct{ wrapper.NoMonitor }

func (runningMonitor) JobRegistered(job gocron.Job) { _ = job.RunNow() }

func TestNewSchedulerGivesAMonitorWorkingHandles(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		f.program("a", gocron.WithSchedulerMonitor(runningMonitor{})).add(lockertest.EveryHour(), 0)
		f.UntilMinute(2)
		f.WantRunsAfter(0, time.Minute)
	})
}

func TestLockerReportsATaskThatStartsCanceled(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		task any
		want []string
	}{
		"task with a context":    {task: func(context.Context) {}, want: []string{"2 lost"}},
		"task without a context": {task: func() {}},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				const trip = 20 * time.Millisecond
				for _, n := range f.Nodes.Nodes() {
					n.Delay(trip)
				}
				old := f.program("old").Replica
				_, err := old.NewJob(lockertest.EveryMinute(), gocron.NewTask(c.task), gocron.WithName("job"))
				f.Must(err)
				f.SleepUntil(2*time.Minute + trip + trip/4) // during the commit
				old.Stop()
				f.program("new").add(lockertest.EveryMinute(), 0)
				f.UntilMinute(4.5)
				f.WantReports(c.want...)
			})
		})
	}
}

func TestNewSchedulerWarnsOfALongIntervalThatItCannotAlign(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeReschedule))
		id := gocron.WithIdentifier(uuid.New())
		p.add(gocron.DurationJob(time.Minute), 0, id)
		p.add(gocron.DurationJob(time.Hour), 0, id, gocron.WithLimitedRuns(1))
		p.wantOnly("WARN", "WithLimitedRuns counts on each replica")
		p.add(gocron.DurationJob(time.Hour), 0, id)
		p.add(gocron.DurationJob(time.Hour), 0, id)
		if warnings := p.log.Lines("not aligned"); len(warnings) != 1 {
			f.Errorf("got the warnings %q, want one", warnings)
		}
	})
}

func TestNewSchedulerKeepsTheNameOfAJobThatIsAlmostDue(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		p := f.program("a")
		soon := gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(time.Now().Add(time.Millisecond)))
		p.add(soon, 0)
		_, err := p.NewJob(soon, emptyTask(), gocron.WithName("job"))
		f.wantRemedy(err, "WithName")
	})
}

func TestNewSchedulerAlignsADurationJobBesideACronImplementation(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(7)
		unused := gocron.WithCronImplementation(struct{ gocron.Cron }{})
		f.program("a", gocron.WithGlobalJobOptions(unused)).add(gocron.DurationJob(10*time.Minute), 0)
		f.UntilMinute(11)
		f.WantRunsAfter(0, 10*time.Minute)
	})
}
