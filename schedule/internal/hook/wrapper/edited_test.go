package wrapper_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestAnEditAfterADowntimeWarnsOfItsTick(t *testing.T) {
	t.Parallel()
	for name, when := range map[string][2]gocron.JobDefinition{
		"both have the tick": {crontab("20 * * * *"), crontab("20 * * * SAT")},
		"the tick has moved": {crontab("20 * * * *"), crontab("50 * * * *")},
		"another zone":       {crontab("CRON_TZ=Europe/Berlin 20 1 * * *"), crontab("20 1 * * *")},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.UntilMinute(5)
				a := f.program("a")
				a.add(when[0], 0)
				f.UntilMinute(10)
				a.Stop()
				f.UntilMinute(30)
				b := f.program("b")
				b.add(when[1], 0)
				f.UntilMinute(35)
				later := f.program("later")
				later.add(when[1], 0)
				f.UntilMinute(70)
				b.wantOnly("WARN", "first=2000-01-01T00:20:00.000Z last=2000-01-01T00:20:00.000Z")
				later.wantNoWarning()
			})
		})
	}
}

// A crontab for midnight in UTC has no phase, unlike an interval of a day.
func TestAnEditAfterADowntimeWarnsOfMidnight(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(24*60 - 10)
		a := f.program("a")
		a.add(crontab("0 0 * * *"), 0)
		f.UntilMinute(24*60 - 5)
		a.Stop()
		f.UntilMinute(24*60 + 5)
		b := f.program("b")
		b.add(crontab("0 3 * * *"), 0)
		f.UntilMinute(24*60 + 10)
		b.wantOnly("WARN", "first=2000-01-02T00:00:00.000Z last=2000-01-02T00:00:00.000Z")
	})
}

func TestAnEditAfterADowntimeLeavesOutPausedTicks(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		a.add(everyFiveMinutes(), 0)
		f.UntilMinute(6)
		a.Stop()
		f.UntilMinute(16)
		f.Must(schedule.Pause(f.Context(), f.Client("operator", 0), "job", "repair"))
		f.UntilMinute(31)
		b := f.program("b")
		b.add(lockertest.EveryHour(), 0)
		f.UntilMinute(35)
		b.wantOnly("WARN", "first=2000-01-01T00:10:00.000Z last=2000-01-01T00:15:00.000Z ticks=2")
	})
}

// The old schedule has ticks throughout the deploy, which stop with its last replica.
func TestARollingDeployOfAnEditWarnsOfNothing(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{3 * time.Second, 11 * time.Second, 19 * time.Second} {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				var old, updated []*program
				for _, name := range []string{"a", "b", "c"} {
					old = append(old, f.program(name))
					old[len(old)-1].add(lockertest.EverySecond(), 0)
				}
				f.SleepUntil(20500 * time.Millisecond)
				for _, p := range old {
					updated = append(updated, f.program(p.Name+"2"))
					updated[len(updated)-1].add(lockertest.EveryHour(), 0)
					time.Sleep(step)
					p.Stop()
				}
				time.Sleep(3 * time.Second)
				updated = append(updated, f.program("extra"))
				updated[3].add(lockertest.EveryHour(), 0)
				f.UntilMinute(4)
				for _, p := range updated {
					if lines := p.log.Lines("was edited"); len(lines) > 0 {
						f.Errorf("got %q, want no such warning", lines)
					}
				}
			})
		})
	}
}

// The nodes learn of the update only in the next pass, after the time of an old tick.
func TestAnUpdateOfTheScheduleWarnsOfNothing(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		job := a.add(crontab("1 * * * *"), 0)
		f.SleepUntil(time.Minute - time.Millisecond)
		_, err := a.Update(job.ID(), lockertest.EveryHour(), emptyTask(), gocron.WithName("job"))
		f.Must(err)
		f.UntilMinute(3)
		a.wantNoWarning()
	})
}

func TestAnEditBeforeThePhaseOfAnIntervalWarnsOfNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ start, takes, edit time.Duration }{
		"after a run":          {8 * time.Minute, 0, 23 * time.Minute},
		"after a skipped tick": {8 * time.Minute, 11 * time.Minute, 25 * time.Minute},
		"before the first run": {18 * time.Minute, 0, 15 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.UntilMinute(5)
				a := f.program("a")
				a.add(gocron.DurationJob(10*time.Minute), c.takes, f.startAt(c.start))
				f.SleepUntil(c.edit)
				a.Stop()
				b := f.program("b")
				b.add(lockertest.EveryHour(), 0)
				f.UntilMinute(45)
				b.wantNoWarning()
			})
		})
	}
}

// The old replica has the tick in gocron's queue when the new one starts.
func TestAnEditWaitsForATickThatCanStillStart(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
		a.Job("slow", crontab("4 * * * *"), time.Second, 80*time.Second)
		a.add(crontab("5 * * * *"), 0)
		f.SleepUntil(5*time.Minute + time.Second)
		b := f.program("b")
		b.add(lockertest.EveryHour(), 0)
		f.UntilMinute(5.5)
		a.Stop()
		f.UntilMinute(8)
		b.wantNoWarning()
	})
}
