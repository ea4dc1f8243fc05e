package locker_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/fleettest"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestLockersReportOutageOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		when func(began time.Time) gocron.JobDefinition
		want int
	}{
		"crontab":  {func(time.Time) gocron.JobDefinition { return lockertest.EveryMinute() }, 3},
		"interval": {func(time.Time) gocron.JobDefinition { return gocron.DurationJob(time.Minute) }, 3},
		"once": {func(began time.Time) gocron.JobDefinition {
			return gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(began.Add(4 * time.Minute)))
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 3)
				a, b := f.Client("a", 0), f.Client("b", 0)
				f.UntilMinute(1.05)
				defer f.Started(a, c.when(f.Began)).Stop()
				defer f.Started(b, c.when(f.Began)).Stop()
				f.CutBetween(2.5, 5.75, a, b)
				f.UntilMinute(10.5)
				reported := strings.Join(f.Reports(), ", ")
				if f.CountReported() != c.want || strings.Contains(reported, "lost") {
					t.Errorf("reported: %s; want %d missed ticks", reported, c.want)
				}
			})
		})
	}
}

func TestLockersReportAnOutageOfAJobOfEverySecondDay(t *testing.T) {
	withFleet(t, func(f *fleet) {
		at := func(minute uint) gocron.AtTime { return gocron.NewAtTime(0, minute, 0) }
		first := gocron.WithStartAt(gocron.WithStartDateTime(f.At(2 * time.Minute)))
		a, b := f.Client("a", 0), f.Client("b", 0)
		for _, c := range []*redlock.Client{a, b} {
			defer f.Started(c, gocron.DailyJob(2, gocron.NewAtTimes(at(2), at(3), at(4))), first).Stop()
		}
		f.CutBetween(2.5, 5.75, a, b)
		f.UntilMinute(10.5)
		if got := f.CountReported(); got != 2 {
			f.Errorf("got the reports %q, want 2 missed ticks", f.Reports())
		}
	})
}

func TestLockerReportsMissedTicksOfTimeList(t *testing.T) {
	t.Parallel()
	once := func(minutes ...time.Duration) func(time.Time) gocron.JobDefinition {
		return func(began time.Time) gocron.JobDefinition {
			var all []time.Time
			for _, m := range minutes {
				all = append(all, began.Truncate(time.Minute).Add(m*time.Minute+time.Microsecond))
			}
			return gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(all...))
		}
	}
	for name, when := range map[string]func(time.Time) gocron.JobDefinition{
		"all of a one-time job":    once(3, 4),
		"end of a one-time job":    once(2, 3, 4),
		"middle of a one-time job": once(2, 3, 4, 5, 6, 30, 40),
		"too many times of day to store": func(time.Time) gocron.JobDefinition {
			var more []gocron.AtTime
			for minute := range uint(40) {
				more = append(more, gocron.NewAtTime(0, 3+minute, 0))
			}
			return gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(0, 2, 0), more...))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 3)
				c := f.Client("a", 0)
				defer f.Started(c, when(f.Began)).Stop()
				f.CutBetween(2.5, 4.75, c)
				f.UntilMinute(7.5)
				reported := strings.Join(f.Reports(), ", ")
				if f.CountReported() != 2 || strings.Contains(reported, "lost") {
					t.Errorf("reported: %s; want 2 missed ticks", reported)
				}
			})
		})
	}
}

func TestLockerLogsTicksMissedDuringDowntime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, log := newFleet(t, 3), new(logtest.Buffer)
		before := f.Started(f.Client("before", 0), gocron.CronJob("2 * * * *", false))
		f.UntilMinute(3)
		before.Stop()
		f.UntilMinute(70)
		c, err := f.Nodes.Client(redlock.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		after := f.ReplicaOn(c, "after")
		after.Start()
		defer after.Stop()
		after.Job("job", gocron.CronJob("2 * * * *", false), time.Hour, 0)
		f.UntilMinute(71) // long before its first tick
		if lines := log.Lines("tick missed"); len(lines) != 1 || !strings.Contains(lines[0], "01:02:00") {
			t.Errorf("got %q, want a line for 01:02", lines)
		}
		f.WantReports() // the stopped replica reports nothing
	})
}

func TestLockerReportsUnfinishedRunAsLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		c := f.Client("dies", 0)
		defer f.Started(c, lockertest.EveryMinute()).Stop()
		f.UntilMinute(2.05)
		defer f.Started(f.Client("lives", 0), lockertest.EveryMinute()).Stop()
		f.CutBetween(2.1, 6.5, c)
		f.WantReports("2 lost")
	})
}

// The job fires 45 s into each interval, which is more than Grace after the interval starts.
func TestLockerLeavesAnIntervalOpenToItsEnd(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1.75)
		unaligned := gocron.WithStartAt(gocron.WithStartDateTime(time.Now().Add(time.Minute)))
		defer f.Started(f.Client("a", 0), gocron.DurationJob(time.Minute), unaligned).Stop()
		f.UntilMinute(12.5)
		f.WantReports()
		if got := len(f.Record.Runs("job")); got != 10 {
			f.Errorf("got %d runs, want 10", got)
		}
	})
}

func TestLockerMakesNoFalseReports(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		p := f.Started(f.Client("a", 0), lockertest.EveryMinute())
		defer p.Stop()
		soon := f.Began.Truncate(time.Minute).Add(5 * time.Minute)
		for name, option := range map[string]gocron.JobOption{
			"unlocked": gocron.WithDisabledDistributedJobLocker(true),
			"limited":  gocron.WithLimitedRuns(2),
			"begins":   gocron.WithStartAt(gocron.WithStartDateTime(soon)),
			"ends":     gocron.WithStopAt(gocron.WithStopDateTime(soon)),
			"custom":   gocron.WithCronImplementation(everyThreeMinutes{}),
		} {
			p.Job(name, lockertest.EveryMinute(), time.Minute, 0, option)
		}
		removed := p.Job("removed", lockertest.EveryMinute(), time.Minute, 0)
		updated := p.Job("updated", lockertest.EveryMinute(), time.Minute, 0)
		f.UntilMinute(3.5)
		if err := p.RemoveJob(removed.ID()); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Update(updated.ID(), gocron.CronJob("*/5 * * * *", false),
			gocron.NewTask(func() {}), gocron.WithName("updated")); err != nil {
			t.Fatal(err)
		}
		f.UntilMinute(12.5)
		if err := p.StopJobs(); err != nil {
			t.Fatal(err)
		}
		f.UntilMinute(20)
		for _, e := range f.Missed() {
			t.Errorf("reported: %v", e.Err)
		}
	})
}

// synctest fails the test if the pass still sleeps after its batch of announcements.
func TestClosingTheClientEndsTheLockersPass(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := fakenode.New("node:6379")
		client := fleettest.ClientOn(t, node)
		defer client.Close()
		p := (&fleet{&lockertest.Fleet{T: t}}).ReplicaOn(client, "a")
		defer p.Stop()
		p.Job("job", lockertest.EveryMinute(), time.Minute, 0)
		p.Start()
		announced := make(chan struct{})
		signal := sync.OnceFunc(func() { close(announced) })
		node.OnExecuted(func(e fakenode.Executed) {
			if e.Script == jobscript.Announce.Name {
				signal()
			}
		})
		select {
		case <-announced:
		case <-time.After(time.Hour):
			t.Error("the Locker did not announce its job")
		}
	})
}

// everyThreeMinutes is a gocron.Cron that ignores the crontab.
type everyThreeMinutes struct{}

func (everyThreeMinutes) IsValid(string, *time.Location, time.Time) error { return nil }

func (everyThreeMinutes) Next(last time.Time) time.Time {
	return spec.LastOnGrid(last, 3*time.Minute).Add(3 * time.Minute)
}
