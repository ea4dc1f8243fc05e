package locker_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/fleettest"
	"github.com/quorumlock/quorumlock/schedule/internal/lockertest"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

func TestBoundLockersReportOutageOnce(t *testing.T) {
	t.Parallel()
	at := func(minute uint) gocron.AtTime { return gocron.NewAtTime(0, minute, 0) }
	for name, c := range map[string]struct {
		when func(began time.Time) gocron.JobDefinition
		want int
	}{
		"crontab":  {func(time.Time) gocron.JobDefinition { return lockertest.EveryMinute() }, 3},
		"interval": {func(time.Time) gocron.JobDefinition { return gocron.DurationJob(time.Minute) }, 3},
		"every second day": {func(time.Time) gocron.JobDefinition {
			return gocron.DailyJob(2, gocron.NewAtTimes(at(2), at(3), at(4)))
		}, 2},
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
				defer f.Bound(a, c.when(f.Began)).Stop()
				defer f.Bound(b, c.when(f.Began)).Stop()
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

func TestBoundLockerLogsTicksMissedDuringDowntime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, log := newFleet(t, 3), new(logtest.Buffer)
		before := f.Bound(f.Client("before", 0), gocron.CronJob("2 * * * *", false))
		f.UntilMinute(3)
		before.Stop()
		f.UntilMinute(70)
		c, err := f.Nodes.Client(redlock.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		after := f.ReplicaOn(c, "after")
		after.Bind()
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

func TestBoundLockerReportsUnfinishedRunAsLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		c := f.Client("dies", 0)
		defer f.Bound(c, lockertest.EveryMinute()).Stop()
		f.UntilMinute(2.05)
		defer f.Bound(f.Client("lives", 0), lockertest.EveryMinute()).Stop()
		f.CutBetween(2.1, 6.5, c)
		f.WantReports("2 lost")
	})
}

// The job fires 45 s into each interval, which is more than Grace after the interval starts.
func TestBoundLockerLeavesAnIntervalOpenToItsEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.UntilMinute(1.75)
		defer f.Bound(f.Client("a", 0), gocron.DurationJob(time.Minute)).Stop()
		f.UntilMinute(12.5)
		f.WantReports()
		if got := len(f.Record.Runs("job")); got != 10 {
			t.Errorf("%d runs, want 10", got)
		}
	})
}

func TestBoundLockerMakesNoFalseReports(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		p := f.Bound(f.Client("a", 0), lockertest.EveryMinute())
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
		p.Bind()
		p.Start()
		announced := make(chan struct{})
		signal := sync.OnceFunc(func() { close(announced) })
		node.OnExecuted(func(e fakenode.Executed) {
			if e.Script == script.Announce.Name {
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
