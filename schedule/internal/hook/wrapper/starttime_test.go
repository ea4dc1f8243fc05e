package wrapper_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// startAt returns a start time, which may have passed.
func (f *fleet) startAt(offset time.Duration) gocron.JobOption {
	return gocron.WithStartAt(gocron.WithStartDateTimePast(f.At(offset)))
}

func everyFiveMinutes() gocron.JobDefinition { return gocron.CronJob("*/5 * * * *", false) }

func TestADroppedStartTimeOwesNoEarlierTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		job := a.add(lockertest.EveryMinute(), 0, f.startAt(4*time.Minute))
		f.Must(job.RunNow()) // its result stores a schedule too
		f.UntilMinute(4.6)
		a.Stop()
		f.program("b").add(lockertest.EveryMinute(), 0, schedule.RepeatUnfinished(true))
		f.UntilMinute(5.9)
		f.WantRunsAfter(0, 4*time.Minute, 5*time.Minute)
		f.WantReports()
	})
}

func TestAStartTimeOfEachBootHidesNoDowntime(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]time.Duration{
		"the next tick": 10 * time.Minute,
		"in a moment":   6*time.Minute + 5*time.Second,
		"a moment ago":  6*time.Minute - time.Second,
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				a := f.program("a")
				a.add(everyFiveMinutes(), 0, f.startAt(5*time.Minute))
				f.UntilMinute(4)
				a.Stop()
				f.UntilMinute(6)
				f.program("b").add(everyFiveMinutes(), 0, f.startAt(start))
				f.UntilMinute(8)
				f.WantReports("5 missed")
			})
		})
	}
}

// Only b's scans can notice that a has died, so they must not sleep through the first tick.
func TestTheFirstTickAfterADistantStartTimeIsScanned(t *testing.T) {
	t.Parallel()
	for name, when := range map[string]func() gocron.JobDefinition{
		"four ticks ahead": everyFiveMinutes, "forty ticks ahead": func() gocron.JobDefinition {
			return gocron.CronJob("*/30 * * * * *", true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				a, b := f.program("a"), f.program("b")
				a.add(when(), time.Minute, f.startAt(20*time.Minute))
				b.add(when(), 0, f.startAt(20*time.Minute))
				f.CutBetween(19.99, 20.01, b.Client)
				f.UntilMinute(20.1)
				f.Cut(a.Client)
				f.UntilMinute(22.4)
				f.WantReports("20 lost")
			})
		})
	}
}

func TestADailyJobKeepsItsZoneWhateverThatOfItsStartTime(t *testing.T) {
	withFleet(t, func(f *fleet) {
		east := gocron.WithLocation(time.FixedZone("east", 3600))
		daily := gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(3, 0, 0)))
		a, b := f.program("a", east), f.program("b", east)
		a.add(daily, 0, f.startAt(2*time.Hour))
		b.add(daily, 0)
		f.UntilMinute(30)
		a.wantNoWarning()
		b.wantNoWarning()
	})
}

func TestRunsAndReportsOfAnIntervalWithAStartTimeHaveItsDueTime(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		ticks := make(chan schedule.Tick, 10)
		_, err := p.NewJob(gocron.DurationJob(2*time.Minute), gocron.NewTask(func(ctx context.Context) {
			tick, _ := schedule.TickFromContext(ctx)
			ticks <- tick
		}), gocron.WithName("job"), f.startAt(3*time.Minute))
		f.Must(err)
		f.CutBetween(4.9, 5.9, p.Client)
		f.UntilMinute(9)
		f.WantReports("4 missed")
		for due, tick := range map[time.Duration]schedule.Tick{
			3 * time.Minute: <-ticks, 5 * time.Minute: f.Missed()[0].Tick,
		} {
			if !tick.Local().Equal(f.At(due)) || !tick.At.Equal(f.At(due-time.Minute)) {
				f.Errorf("got Local %v and At %v, want %v and a minute less", tick.Local(), tick.At, due)
			}
		}
	})
}

func TestAnIntervalHasTheZoneOfItsStartTimeInTheDefaultLocation(t *testing.T) {
	withFleet(t, func(f *fleet) {
		start := f.At(time.Minute).In(time.FixedZone("west", -5*3600))
		local := make(chan time.Time, 1)
		_, err := f.program("a", gocron.WithLocation(time.Local)).NewJob(gocron.DurationJob(time.Hour),
			gocron.NewTask(func(ctx context.Context) {
				tick, _ := schedule.TickFromContext(ctx)
				local <- tick.Local()
			}), gocron.WithName("job"), gocron.WithStartAt(gocron.WithStartDateTime(start)))
		f.Must(err)
		if got, want := (<-local).Format(time.RFC3339), start.Format(time.RFC3339); got != want {
			f.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestAnIntervalMayStopBeforeItsFirstTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		f.UntilMinute(2)
		for _, stop := range []time.Duration{3 * time.Minute, 4 * time.Minute} {
			p.Job(stop.String(), gocron.DurationJob(2*time.Minute), time.Second, 0,
				gocron.WithStopAt(gocron.WithStopDateTime(f.At(stop))))
		}
		f.UntilMinute(7)
		f.WantRunsAfter(0)
		f.WantReports()
	})
}

// gocron runs a one-time job at its times, whatever its start time is.
func TestAStartTimeHidesNoTickOfAOneTimeJob(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(f.atMinutesOneAndTwo(), 0, f.startAt(3*time.Minute))
		f.UntilMinute(0.9)
		f.Must(p.StopJobs())
		f.UntilMinute(1.6)
		p.Start()
		f.UntilMinute(6)
		f.WantRunsAfter(0, 2*time.Minute)
		f.WantReports("1 missed")
	})
}

func startNow() gocron.JobOption { return gocron.WithStartAt(gocron.WithStartImmediately()) }

func TestALaterStartImmediatelyOverridesAStartTime(t *testing.T) {
	const day = 24 * time.Hour // the first is Saturday, 1 January
	three := gocron.NewAtTimes(gocron.NewAtTime(3, 0, 0))
	t.Parallel()
	for name, c := range map[string]struct {
		when        gocron.JobDefinition
		start, next time.Duration
	}{
		"crontab":  {everyFiveMinutes(), time.Hour, 5 * time.Minute},
		"interval": {gocron.DurationJob(10 * time.Minute), 63 * time.Minute, 3 * time.Minute},
		"days":     {gocron.DailyJob(2, three), 9 * day, day + 3*time.Hour},
		"weeks": {gocron.WeeklyJob(2, gocron.NewWeekdays(time.Monday), three), 37 * day,
			9*day + 3*time.Hour},
		"months": {gocron.MonthlyJob(3, gocron.NewDaysOfTheMonth(5), three), 151 * day, // 31 May
			35*day + 3*time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.UntilMinute(0.5)
				start := gocron.WithStartAt(gocron.WithStartDateTime(f.At(c.start).UTC()))
				a := f.program("a", gocron.WithGlobalJobOptions(start))
				job := a.add(c.when, 0, startNow())
				f.UntilMinute(2)
				if next, err := job.NextRun(); !next.Equal(f.At(c.next)) {
					f.Errorf("got the next run at %v, %v, want %v", next, err, f.At(c.next))
				}
				a.wantNoWarning()
				f.WantReports()
			})
		})
	}
}

func TestALaterStartTimeOutlastsStartImmediately(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a", gocron.WithGlobalJobOptions(startNow()))
		a.add(lockertest.EveryMinute(), 0, f.startAt(4*time.Minute))
		f.UntilMinute(4.5)
		f.WantRunsAfter(time.Second, 4*time.Minute)
	})
}

func TestAStartTimeFromTheClockIsNamedAsTheCause(t *testing.T) {
	withFleet(t, func(f *fleet) {
		boot := func(name string) *program {
			p := f.program(name)
			p.add(gocron.DurationJob(time.Minute), 0,
				gocron.WithStartAt(gocron.WithStartDateTime(time.Now().Add(3*time.Minute))))
			p.wantOnly("WARN", "start time seems to come from time.Now")
			return p
		}
		f.SleepUntil(time.Second + 7*time.Microsecond)
		a := boot("a")
		time.Sleep(5*time.Minute + time.Second)
		a.Stop()
		boot("b")
		f.UntilMinute(10)
		missed := f.Missed()
		if len(missed) == 0 || !strings.Contains(missed[0].Err.Error(), "before the job's start time") {
			f.Errorf("got the reports %v, want one that names the start time", missed)
		}
	})
}

func TestOnlyARecurringJobIsWarnedOfItsOwnBounds(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a, once := f.program("a"), gocron.WithLimitedRuns(1)
		a.Job("fixed", lockertest.EveryMinute(), time.Second, 0, f.startAt(time.Hour))
		a.Job("phase", gocron.DurationJob(time.Minute), time.Second, 0, f.startAt(time.Second+7))
		a.Job("soon", lockertest.EveryHour(), time.Second, 0, f.startAt(time.Minute+7))
		a.Job("one-time", f.oneTimeAt(time.Hour), time.Second, 0, once)
		a.Job("local", lockertest.EveryMinute(), time.Second, 0, once,
			gocron.WithDisabledDistributedJobLocker(true))
		a.wantNoWarning()
		a.add(lockertest.EveryMinute(), 0, once)
		a.wantOnly("WARN", "WithLimitedRuns counts on each replica")
		a.Job("delayed", lockertest.EveryMinute(), time.Second, 0, f.startAt(time.Hour+7))
		a.wantWarning(`from time.Now" job=delayed`)
	})
}
