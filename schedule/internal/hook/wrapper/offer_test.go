package wrapper_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/operate"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestTriggerWaitsForGocronsLimit(t *testing.T) {
	t.Parallel()
	for _, mode := range []gocron.LimitMode{gocron.LimitModeWait, gocron.LimitModeReschedule} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a", gocron.WithLimitConcurrentJobs(1, mode))
				p.add(lockertest.EveryHour(), 0)
				p.Job("other", f.oneTimeAt(time.Minute), time.Second, 10*time.Second)
				f.SleepUntil(61500 * time.Millisecond)
				_, err := schedule.Trigger(f.Context(), p.Client, "job")
				f.Must(err)
				f.UntilMinute(3)
				f.WantRunsAfter(time.Minute, 70*time.Second)
				p.wantNoWarning()
			})
		})
	}
}

func TestAJobWithLimitedRunsTakesNoRequest(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(lockertest.EveryHour(), 0, gocron.WithLimitedRuns(1))
		f.UntilMinute(1)
		_, err := schedule.Trigger(f.Context(), p.Client, "job")
		if !errors.Is(err, schedule.ErrNotStarted) {
			f.Errorf("got %v, want ErrNotStarted", err)
		}
		f.WantRunsAfter(0)
	})
}

func TestRerunCallsOnlyTheTaskThatHadTheTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		_, err := p.NewJob(f.oneTimeAt(5*time.Minute),
			gocron.NewTask(func() error { return errors.New("down") }), gocron.WithName("job"))
		f.Must(err)
		f.UntilMinute(6)
		p.add(f.oneTimeAt(time.Hour), 0)
		_, err = schedule.Rerun(f.Context(), p.Client, "job", f.At(5*time.Minute))
		if !errors.Is(err, schedule.ErrNotStarted) {
			f.Errorf("got %v, want ErrNotStarted", err)
		}
		f.WantRunsAfter(0)
	})
}

func TestAJobIsListedBeforeItsFirstTickAndMissesNothingBeforeItsStartTime(t *testing.T) {
	t.Parallel()
	for name, when := range map[string]gocron.JobDefinition{
		"crontab": lockertest.EveryMinute(), "interval": gocron.DurationJob(time.Minute),
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				p.add(when, 0, gocron.WithStartAt(gocron.WithStartDateTime(f.At(10*time.Minute))))
				f.UntilMinute(9.5)
				if jobs, err := schedule.ReadJobs(f.Context(), p.Client); len(jobs) != 1 {
					f.Errorf("got the jobs %v and the error %v, want one job", jobs, err)
				}
				f.UntilMinute(12.5)
				f.WantRunsAfter(0, 10*time.Minute, 11*time.Minute, 12*time.Minute)
				f.WantReports()
			})
		})
	}
}

func TestASuccessorRerunsAJobOfEverySecondDayWeekOrMonth(t *testing.T) {
	t.Parallel()
	at := gocron.NewAtTimes(gocron.NewAtTime(0, 5, 0))
	for name, when := range map[string]gocron.JobDefinition{
		"day":   gocron.DailyJob(2, at),
		"week":  gocron.WeeklyJob(2, gocron.NewWeekdays(time.Saturday), at),
		"month": gocron.MonthlyJob(2, gocron.NewDaysOfTheMonth(1), at),
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				first := f.At(5*time.Minute).UTC().AddDate(0, 0, -28)
				if name == "month" {
					first = f.At(5*time.Minute).UTC().AddDate(0, -2, 0)
				}
				// That period has no tick left, but gocron counts from it.
				start := gocron.WithStartAt(gocron.WithStartDateTimePast(first.Add(12 * time.Hour)))
				a := f.program("a")
				_, err := a.NewJob(when, gocron.NewTask(func() error { return errors.New("down") }),
					gocron.WithName("job"), start)
				f.Must(err)
				f.UntilMinute(6)
				a.Stop()
				b := f.program("b")
				b.add(when, 0, start)
				f.UntilMinute(7)
				_, err = schedule.Rerun(f.Context(), b.Client, "job", f.At(5*time.Minute))
				f.Must(err)
				f.UntilMinute(8)
				f.wantFate(schedule.FateSucceeded, "")
			})
		})
	}
}

func TestARerunOfAFormerSchedulesTickFailsQuicklyWithItsCause(t *testing.T) {
	withFleet(t, func(f *fleet) {
		old := f.program("old").addNightly()
		f.UntilMinute(7)
		old.Stop()
		p := f.program("new")
		p.add(gocron.CronJob("30 0 * * *", false), 0)
		f.UntilMinute(10)
		seen, err := schedule.Why(f.Context(), p.Client, "job", f.At(night))
		f.Must(err)
		_, err = schedule.RunAgain(f.Context(), p.Client, seen.Tick)
		if !errors.Is(err, schedule.ErrNotStarted) || !errors.Is(err, operate.ErrMoved) {
			f.Errorf("got %v, want ErrNotStarted because of the schedule", err)
		}
		if took := time.Since(f.At(10 * time.Minute)); took >= 2*time.Second {
			f.Errorf("the call took %v, want less than 2s", took)
		}
		f.WantRunsAfter(0, night)
	})
}
