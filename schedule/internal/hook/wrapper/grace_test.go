package wrapper_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// stopAllBetween runs a program on one replica, and after a downtime on three. The offsets are in
// minutes.
func (f *fleet) stopAllBetween(from, to float64, addJobs func(*program)) {
	old := f.program("old")
	addJobs(old)
	f.UntilMinute(from)
	old.Stop()
	f.UntilMinute(to)
	for _, name := range lockertest.Names(3) {
		addJobs(f.program(name))
	}
}

// adding returns a program with one job, whose runs are recorded with their minute.
func adding(when gocron.JobDefinition, opts ...gocron.JobOption) func(*program) {
	return func(p *program) { p.Job("job", when, time.Minute, 0, opts...) }
}

func TestAnUnfiredTickStartsWithinItsGrace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		when  gocron.JobDefinition
		start time.Duration
	}{
		"a crontab":                      {when: lockertest.EveryMinute()},
		"a job's first tick":             {when: everyFiveMinutes()},
		"an interval":                    {when: gocron.DurationJob(time.Minute)},
		"a crontab with a start time":    {lockertest.EveryMinute(), 3 * time.Minute},
		"an interval with a start time":  {gocron.DurationJob(2 * time.Minute), 3 * time.Minute},
		"the same, due at its multiples": {gocron.DurationJob(time.Minute), 3 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				var opts []gocron.JobOption
				if c.start > 0 {
					opts = append(opts, f.startAt(c.start))
				}
				f.stopAllBetween(4.9, 5.45, adding(c.when, opts...))
				f.UntilMinute(5.95)
				f.WantRunsAfter(4*time.Minute, 5*time.Minute)
				f.WantReports()
			})
		})
	}
}

func TestAnUnfiredTickGetsNoLongGrace(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.stopAllBetween(4, 5.55,
			adding(everyFiveMinutes(), gocron.WithSingletonMode(gocron.LimitModeWait)))
		f.UntilMinute(7)
		f.WantRunsAfter(0)
	})
}

func TestAnUnfiredTickWaitsForRedisOnlyWithinItsGrace(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(gocron.DurationJob(4*time.Minute), 0, f.startAt(time.Minute))
		f.UntilMinute(4.9)
		f.Must(p.StopJobs())
		f.UntilMinute(5.1)
		p.Start()
		f.CutBetween(5.1, 5.6, p.Client)
		f.UntilMinute(7)
		f.WantRunsAfter(0, time.Minute)
	})
}

// Another locker may have run that tick.
func TestAnUnfiredTickNeedsAStoredSchedule(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(5.1)
		f.program("a").add(everyFiveMinutes(), 0)
		f.UntilMinute(7)
		f.WantRunsAfter(0)
		f.WantReports()
	})
}

type clockAhead struct {
	clockwork.Clock
	by time.Duration
}

func (c clockAhead) Now() time.Time { return c.Clock.Now().Add(c.by) }

func TestAnUnfiredTickNeedsAScheduleThatIsOlderByTheReplicasClocks(t *testing.T) {
	withFleet(t, func(f *fleet) {
		const ahead = 10 * time.Second
		for _, minute := range []float64{4.9, 5.1} { // by the replicas' clocks, both are after the tick
			f.UntilMinute(minute)
			p := f.program("a", gocron.WithClock(clockAhead{clockwork.NewRealClock(), ahead}))
			f.Nodes.StepClock(p.Client, ahead)
			p.add(everyFiveMinutes(), 0)
		}
		f.UntilMinute(7)
		f.WantRunsAfter(0)
	})
}

// The service may have been rolled back to another locker.
func TestAnUnfiredTickDoesNotFollowAMissedOne(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.stopAllBetween(3.5, 5.1, adding(lockertest.EveryMinute()))
		f.UntilMinute(6.5)
		f.WantRunsAfter(3*time.Minute, 6*time.Minute)
		f.wantFate(schedule.FateMissed, "")
	})
}

// By the new start time, a tick would have been due at minute 3. It never was, so it is not missed.
func TestAnUnfiredTickIgnoresAnIntervalThatBeganBeforeTheJob(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(2.2)
		a, when := f.program("a"), gocron.DurationJob(2*time.Minute)
		a.add(when, 0, f.startAt(5*time.Minute))
		f.UntilMinute(4.9)
		a.Stop()
		f.UntilMinute(5.1)
		adding(when, f.startAt(time.Minute))(f.program("b"))
		f.UntilMinute(6.5)
		f.WantRunsAfter(0, 5*time.Minute)
	})
}

func TestAnUnfiredTickObeysAPause(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(everyFiveMinutes(), 0)
		f.UntilMinute(4)
		f.Must(schedule.Pause(f.Context(), p.Client, "job", "audit"))
		p.Stop()
		f.UntilMinute(5.1)
		f.Must(schedule.Resume(f.Context(), p.Client, "job"))
		f.program("b").add(everyFiveMinutes(), 0)
		f.UntilMinute(7)
		f.WantRunsAfter(0)
	})
}

func TestAnUnfiredTickMustBeOneThatGocronWouldHaveFired(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		option func(*fleet) gocron.JobOption
		want   []time.Duration
	}{
		"a later start time": {func(f *fleet) gocron.JobOption {
			return f.startAt(10 * time.Minute)
		}, nil},
		"a daylight saving policy": {func(*fleet) gocron.JobOption {
			return gocron.WithDaylightSavingsTimePolicy(gocron.DaylightSavingsTimeSkip)
		}, []time.Duration{5*time.Minute + 6*time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				a := f.program("a")
				a.add(everyFiveMinutes(), 0)
				f.UntilMinute(4)
				a.Stop()
				f.UntilMinute(5.1)
				f.program("b").add(everyFiveMinutes(), 0, c.option(f))
				f.UntilMinute(7)
				f.WantRunsAfter(0, c.want...)
			})
		})
	}
}

func TestAnIntervalThatCountsFromEachBootHasNoUnfiredTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		limit := gocron.WithLimitConcurrentJobs(2, gocron.LimitModeReschedule)
		a := f.program("a", limit)
		a.add(gocron.DurationJob(5*time.Minute), 0)
		f.UntilMinute(4)
		a.Stop()
		f.UntilMinute(6)
		f.program("b", limit).add(gocron.DurationJob(5*time.Minute), 0)
		f.UntilMinute(8)
		f.WantRunsAfter(0)
	})
}

func TestTheStartTimeOfAnIntervalIsNoUnfiredTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.program("a").add(gocron.DurationJob(5*time.Minute), 0, f.startAt(4*time.Minute))
		f.UntilMinute(6.1)
		f.program("b").add(gocron.DurationJob(5*time.Minute), 0, f.startAt(6*time.Minute))
		f.UntilMinute(8)
		f.WantRunsAfter(0, 4*time.Minute)
	})
}

// The tick of minute 5 is due at minute 8, during a downtime. The other times are minutes too.
func TestAPauseCountsAtTheDueTimeOfAnInterval(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		start, newStart     time.Duration
		pause, resume, back float64
		want                schedule.Fate
	}{
		"paused, and back in Grace":  {3, 3, 7, 8.1, 8.2, schedule.FatePaused},
		"resumed, and back in Grace": {3, 3, 4, 6, 8.2, schedule.FateSucceeded},
		"resumed, and back later":    {3, 3, 4, 6, 9, schedule.FateMissed},
		"a paused first tick":        {8, 8, 7, 8.1, 9, schedule.FatePaused},
		"a start time that moves":    {3, 9, 8.5, 9.1, 9.2, schedule.FateMissed},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				a, when := f.program("a"), gocron.DurationJob(5*time.Minute)
				a.add(when, 0, f.startAt(c.start*time.Minute))
				f.UntilMinute(3.5)
				a.Stop()
				f.UntilMinute(c.pause)
				f.Must(schedule.Pause(f.Context(), a.Client, "job", "audit"))
				f.UntilMinute(c.resume)
				f.Must(schedule.Resume(f.Context(), a.Client, "job"))
				f.UntilMinute(c.back)
				f.program("b").add(when, 0, f.startAt(c.newStart*time.Minute))
				f.UntilMinute(12)
				f.wantFate(c.want, "")
			})
		})
	}
}

func TestAnUnfiredTickThatWaitsIsPromisedNoCatchUp(t *testing.T) {
	t.Parallel()
	for name, holdUp := range map[string]func(*program){
		"behind a run": func(p *program) { p.add(immediately(), time.Minute) },
		"in the queue": func(p *program) {
			p.Job("import", immediately(), time.Minute, time.Minute)
			p.Job("export", immediately(), time.Minute, time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				a := f.program("a")
				a.addTask(emptyTask())
				f.UntilMinute(4.9)
				a.Stop()
				b := f.program("b", gocron.WithLimitConcurrentJobs(2, gocron.LimitModeWait))
				holdUp(b)
				f.UntilMinute(5.1)
				b.addTask(emptyTask())
				f.UntilMinute(5.4)
				got, err := schedule.Why(f.Context(), b.Client, "job", f.At(5*time.Minute))
				if err != nil || got.Waiting || !got.WaitsForRun || !strings.Contains(got.String(), "slot") {
					f.Errorf("got %q and the error %v, want a queued tick", got, err)
				}
				f.UntilMinute(7)
				f.wantFate(schedule.FateSucceeded, "")
			})
		})
	}
}

func TestARerunOfAMissedTickStartsNoUnfiredOne(t *testing.T) {
	withFleet(t, func(f *fleet) {
		addJob := adding(everyFiveMinutes())
		f.stopAllBetween(4, 10.05, addJob)
		f.UntilMinute(10.15)
		_, err := schedule.Rerun(f.Context(), f.Client("operator", 0), "job", f.At(5*time.Minute))
		f.Must(err)
		addJob(f.program("has not seen the report"))
		f.UntilMinute(12)
		f.WantRunsAfter(0, 10*time.Minute) // the rerun
	})
}

func TestAnUnfiredTickFollowsAnEarlierRerun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		_, err := a.NewJob(everyFiveMinutes(), gocron.NewTask(canceled().Err), gocron.WithName("job"))
		f.Must(err)
		f.UntilMinute(6)
		_, err = schedule.Rerun(f.Context(), a.Client, "job", f.At(5*time.Minute))
		f.Must(err)
		a.Stop()
		f.stopAllBetween(9, 10.1, adding(everyFiveMinutes()))
		f.UntilMinute(12)
		f.WantRunsAfter(0, 10*time.Minute)
	})
}

func TestAnUnfiredTickFollowsOneThatManualRunsHaveDisplaced(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a, when := f.program("a"), gocron.CronJob("2,20 * * * *", false)
		job := a.add(when, 0)
		f.UntilMinute(4)
		for range 40 {
			f.Must(job.RunNow())
			time.Sleep(20 * time.Second)
		}
		a.Stop()
		f.stopAllBetween(19, 20.1, adding(when))
		f.UntilMinute(21)
		f.WantRunsAfter(19*time.Minute, 20*time.Minute)
	})
}

func TestAGraceBeyondTheNextTickDelaysNoReport(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.lockerOptions = append(f.lockerOptions, schedule.WithGrace(time.Hour))
		f.stopAllBetween(4, 11, adding(everyFiveMinutes()))
		f.UntilMinute(12)
		f.wantFate(schedule.FateMissed, "")
	})
}

// The tick of minute 5 is due at minute 8, but another replica could fire it until minute 10, and
// then claim it until minute 15.
func TestALongGraceOfAnIntervalEndsWithTheNextInterval(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.lockerOptions = append(f.lockerOptions, schedule.WithGrace(time.Hour))
		f.stopAllBetween(4, 14, adding(gocron.DurationJob(5*time.Minute), f.startAt(3*time.Minute)))
		f.UntilMinute(14.9)
		f.WantReports()
		f.UntilMinute(17)
		f.wantFate(schedule.FateMissed, "")
	})
}

func TestALongGraceDelaysNoCatchUp(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.lockerOptions = append(f.lockerOptions, schedule.WithGrace(time.Hour))
		f.stopAllBetween(4, 11, adding(everyFiveMinutes(), schedule.RepeatUnfinished(true)))
		f.UntilMinute(13)
		f.WantRunsAfter(0, 11*time.Minute)
		f.wantFate(schedule.FateMissed, "")
	})
}

func TestALongGraceCoversAClockThatLagsBySeveralTicks(t *testing.T) {
	withFleet(t, func(f *fleet) {
		const behind = 45 * time.Second
		f.lockerOptions = append(f.lockerOptions, schedule.WithGrace(5*time.Minute))
		p := f.program("a", gocron.WithClock(clockAhead{clockwork.NewRealClock(), -behind}))
		f.Nodes.StepClock(p.Client, -behind)
		f.UntilMinute(1)
		p.add(gocron.DurationJob(10*time.Second), 0, schedule.RepeatUnfinished(true))
		f.UntilMinute(4)
		f.WantReports()
	})
}
