package locker_test

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/lockertest"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// The only node restarts every night, half an hour before the jobs are due.
func TestBindWarnsAboutIntervalJobs(t *testing.T) {
	t.Parallel()
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		log := new(logtest.Buffer)
		c, err := f.Nodes.Client(redlock.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		const day, count = 24 * time.Hour, 3
		time.Sleep(time.Until(spec.LastOnGrid(f.Began, day).Add(61 * time.Minute)))
		p := f.ReplicaOn(c, "a")
		p.Job("counted", gocron.DurationJob(day), day, 0)
		p.Job("daily", gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(1, 0, 0))), day, 0)
		p.Job("often", gocron.DurationJob(10*time.Minute), 10*time.Minute, 0) // notices the restarts
		p.Bind()
		lines := log.Lines("interval jobs miss a run")
		if len(lines) != 1 || !strings.Contains(lines[0], "level=WARN") ||
			!strings.Contains(lines[0], `names="[counted every 24h0m0s]"`) {
			t.Errorf("got %q, want a warning that names only the interval job", lines)
		}
		p.Start()
		p.Job("later", gocron.CronJob("@every 2h", false), 2*time.Hour, 0)
		for range count {
			time.Sleep(day - 30*time.Minute)
			f.Nodes.Nodes()[0].Stop()
			f.Nodes.Nodes()[0].Start()
			time.Sleep(30 * time.Minute)
		}
		time.Sleep(drainTime)
		p.Stop()
		counted, daily := len(f.Record.Runs("counted")), len(f.Record.Runs("daily"))
		if counted != 0 || daily != count {
			t.Errorf("the interval job ran %d times and the daily job %d times, want 0 and %d",
				counted, daily, count)
		}
		lines = log.Lines("interval jobs miss a run")
		if len(lines) != 2 || !strings.Contains(lines[1], `names="[later every 2h0m0s]"`) {
			t.Errorf("got %q, want a second warning, for the job that was added later", lines)
		}
	})
}

// The test ends before the first recovery pass reads the jobs, so Lock itself must detect the
// Update.
func TestFirstTickAfterUpdateUsesNewSchedule(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const interval = 500 * time.Millisecond // half the time until the first scan
		f := newFleet(t, 3)
		var runs atomic.Int64
		f.UntilMinute(1)
		for _, name := range lockertest.Names(2) { // their first ticks differ, within one interval
			p := f.Bound(f.Client(name, 0), lockertest.EveryHour())
			defer p.Stop()
			if _, err := p.Update(p.Jobs()[0].ID(), gocron.DurationJob(interval),
				gocron.NewTask(func() { runs.Add(1) }), gocron.WithName("job")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(interval / 3)
		}
		time.Sleep(interval)
		if got := runs.Load(); got != 1 {
			t.Errorf("%d runs, want 1", got)
		}
	})
}

func TestBoundLockerReportsMissedTicksOfTimeList(t *testing.T) {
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
				defer f.Bound(c, when(f.Began)).Stop()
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

// Four jobs of ten minutes share two slots, so two of them reach the Locker after the default Grace.
func TestLockerExplainsRunsThatGocronQueued(t *testing.T) {
	t.Parallel()
	for _, longGrace := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f, log := newFleet(t, 1), new(logtest.Buffer)
			c, err := f.Nodes.Client(redlock.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
			mustSucceed(t, err)
			var opts []schedule.LockerOption
			if longGrace {
				opts = append(opts, schedule.WithGrace(15*time.Minute))
			}
			l, err := schedule.NewLocker(c, opts...)
			mustSucceed(t, err)
			s, err := gocron.NewScheduler(gocron.WithDistributedLocker(l), gocron.WithLocation(time.UTC),
				gocron.WithLimitConcurrentJobs(2, gocron.LimitModeWait))
			mustSucceed(t, err)
			var runs atomic.Int32
			soon := time.Now().UTC().Add(2 * time.Minute).Format("4 15 * * *")
			for _, name := range lockertest.Names(4) {
				_, err := s.NewJob(gocron.CronJob(soon, false), gocron.NewTask(func() {
					runs.Add(1)
					time.Sleep(10 * time.Minute)
				}), gocron.WithName(name))
				mustSucceed(t, err)
			}
			mustSucceed(t, l.Bind(s))
			s.Start()
			time.Sleep(25 * time.Minute)
			mustSucceed(t, s.Shutdown())
			advised := len(log.Lines("raise the limit")) > 0
			if missed := log.Lines("missed"); longGrace && (runs.Load() != 4 || len(missed) > 0) {
				t.Errorf("with a long Grace: got %d runs and %q, want 4 and no report", runs.Load(), missed)
			}
			if advised == longGrace {
				t.Errorf("long Grace %v: got the log %q", longGrace, log.Lines("WARN"))
			}
		})
	}
}

func TestLockerExplainsLocalJobsAndRunNow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newFleet(t, 1).Replica("a")
		local := p.Job("local", gocron.DurationRandomJob(time.Minute, time.Hour), time.Minute, 0,
			gocron.WithDisabledDistributedJobLocker(true))
		if err := p.Locker.Bind(p); err == nil || !strings.Contains(err.Error(), "add it after Bind") {
			t.Errorf("Bind: got %v, want advice for a local job", err)
		}
		mustSucceed(t, p.RemoveJob(local.ID()))
		shared := p.Job("shared", gocron.DurationJob(time.Minute), time.Minute, 0)
		p.Bind()
		p.Start()
		mustSucceed(t, shared.RunNow())
		time.Sleep(drainTime)
		p.Stop()
		if len(p.Refused()) != 1 || !strings.Contains(p.Refused()[0].Error(), "use Locker.NewScheduler") {
			t.Errorf("RunNow: got %v, want one refusal with advice", p.Refused())
		}
	})
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The fastest majority includes a node that has no data from the start of the interval.
func TestAnIntervalJobSurvivesTheRestartOfAMinority(t *testing.T) {
	for _, distance := range []time.Duration{
		5 * time.Millisecond, 200 * time.Millisecond, time.Second,
	} {
		t.Run(distance.String(), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				const interval = 2 * time.Minute
				f.Nodes.Node(2).Delay(distance)
				f.SleepUntil(90 * time.Second)
				p := f.Replica("a")
				p.Job("job", gocron.DurationJob(interval), interval, 0)
				p.Bind()
				p.Start()
				f.SleepUntil(250 * time.Second)
				f.Nodes.Node(0).Stop()
				f.Nodes.Node(0).StartEmpty()
				f.SleepUntil(370 * time.Second)
				p.Stop()
				if got := len(f.Record.Runs("job")); got != 2 {
					f.Errorf("got %d runs, want 2", got)
				}
			})
		})
	}
}
