package schedule

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

func TestEachTickRunsOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 5)
		var all []*replica
		for _, name := range names(3) {
			r := f.replica(name, 0)
			r.job("second", everySecond(), 10*time.Millisecond)
			r.job("interval", gocron.DurationJob(700*time.Millisecond), 0)
			r.job("overlapping", gocron.DurationJob(time.Second), 1500*time.Millisecond,
				WithOverlap(OverlapAllow))
			r.Start()
			all = append(all, r)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Minute)
		f.stop(all)
		f.check()
		f.record.All(t, "second", f.due(time.Second))
		f.record.All(t, "interval", f.due(700*time.Millisecond))
		f.record.All(t, "overlapping", f.due(time.Second))
	})
}

// In ShedLock issues 6, 177 and 1502, a task that was shorter than the clock skew ran twice. Here
// the clocks of gocron and of the client are off by up to 5 s.
func TestClockSkew(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for _, ahead := range []time.Duration{100 * time.Millisecond, time.Second, 5 * time.Second} {
		t.Run(ahead.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 5)
				var all []*replica
				for i, name := range names(5) {
					r := f.replica(name, time.Duration(i-2)*ahead/2)
					r.job("job", everySecond(), 5*time.Millisecond)
					r.Start()
					all = append(all, r)
				}
				time.Sleep(200*time.Second + 500*time.Millisecond)
				f.stop(all)
				f.check()
				f.record.All(t, "job", f.due(time.Second))
				if early := f.skips(ErrTickTooEarly); len(early) > 0 {
					t.Errorf("%d ticks were too early, the first: %v", len(early), early[0].Err)
				}
			})
		})
	}
}

// In gocron issues 438, 385 and 396, a clock was stepped or the machine was suspended. Here the
// wall clock of one of three replicas is set an hour behind, then an hour ahead, and is then
// corrected.
func TestClockSteps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*replica
		for _, name := range names(3) {
			r := f.replica(name, 0)
			r.job("job", gocron.CronJob("* * * * *", false), time.Second)
			r.Start()
			all = append(all, r)
		}
		for _, step := range []time.Duration{-time.Hour, 2 * time.Hour, -time.Hour} {
			time.Sleep(10*time.Minute + 17*time.Second)
			f.nodes.StepClock(all[0].client, step)
		}
		time.Sleep(10 * time.Minute)
		f.stop(all)
		f.check()
		f.record.All(t, "job", f.due(time.Minute))
	})
}

// In kubernetes issues 42649 and 45825, scheduling never resumed after an outage. Here all nodes
// are down for three hours.
func TestOutageOfAllNodes(t *testing.T) {
	t.Parallel()
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*replica
		for _, name := range names(3) {
			r := f.replica(name, 0)
			r.job("job", gocron.CronJob("* * * * *", false), 0)
			r.Start()
			all = append(all, r)
		}
		time.Sleep(5*time.Minute + 30*time.Second)
		for _, n := range f.nodes.Nodes() {
			n.Stop()
		}
		before := f.due(time.Minute)
		time.Sleep(3 * time.Hour)
		for _, n := range f.nodes.Nodes() {
			n.Start()
		}
		down := len(f.due(time.Minute))
		time.Sleep(11 * time.Minute)
		f.stop(all)
		f.check()
		// The restarted nodes vote after MaxTTL (10 s), so the next tick runs.
		f.record.All(t, "job", append(before, f.due(time.Minute)[down:]...))
		for _, e := range f.skips(ErrTickUndecided) {
			wantIs(t, e.Err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld, ErrTickTaken)
		}
	})
}

// In bullmq issues 453 and 2889, every deploy added another copy of the schedule. Here two versions
// spell the same crontab differently, and the replicas restart one at a time.
func TestRollingDeploys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		tabs := []string{"* * * * * *", "*/1 * * * * *"}
		start := func(i int) *replica {
			r := f.replica(names(3)[i%3], 0)
			r.job("job", gocron.CronJob(tabs[i%2], true), 20*time.Millisecond)
			r.Start()
			return r
		}
		running := []*replica{start(0), start(1), start(2)}
		for i := range 30 {
			time.Sleep(970 * time.Millisecond)
			running[i%3].stop()
			running[i%3] = start(i)
		}
		f.stop(running)
		f.check()
		f.record.All(t, "job", f.due(time.Second))
	})
}

// If intervals count from the start of a process, frequent deploys prevent all runs. See
// sidekiq-scheduler issue 156.
func TestIntervalsAndDeploys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		r := f.replica("a", 0)
		r.job("job", gocron.DurationJob(10*time.Minute), time.Second)
		r.Start()
		for range 30 {
			time.Sleep(4 * time.Minute)
			next := f.replica("a", 0)
			next.job("job", gocron.DurationJob(10*time.Minute), time.Second)
			next.Start()
			r.stop()
			r = next
		}
		r.stop()
		f.check()
		due := f.due(10 * time.Minute)
		if len(due) < 12 {
			t.Fatalf("only %d ticks were due", len(due))
		}
		f.record.All(t, "job", due)
	})
}

// If the previous run is still in progress, all replicas skip the tick, and the nodes record the
// skip.
func TestOverlapSkip(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*replica
		for _, name := range names(3) {
			r := f.replica(name, 0)
			r.job("job", everySecond(), 2500*time.Millisecond)
			r.Start()
			all = append(all, r)
		}
		time.Sleep(30*time.Second + 500*time.Millisecond)
		f.stop(all)
		f.check()
		f.record.Apart(t)
		if runs := len(f.record.Runs("job")); runs != 10 {
			t.Errorf("%d runs of 2.5 s in 30 s, want 10", runs)
		}
		skipped := f.skips(ErrTickTaken)
		for _, e := range skipped {
			wantIs(t, e.Err, []error{redlock.ErrHeld}, redlock.ErrNoQuorum)
		}
		var overlaps []time.Time // one replica reports each overlap
		for _, e := range f.skips(ErrTickOverlap) {
			wantIs(t, e.Err, takenErrors, redlock.ErrNoQuorum)
			overlaps = append(overlaps, e.Tick.At)
		}
		slices.SortFunc(overlaps, time.Time.Compare)
		if left := f.record.Missed("job", f.due(time.Second)); !slices.Equal(overlaps, left) {
			t.Errorf("reported overlaps at %v, want %v", overlaps, left)
		}
	})
}

// If a run loses its lock, its context ends with the reason, and the next tick runs.
func TestRunThatLosesItsLock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var ended events
		a := f.replica("a", 0, WithObserver(&Observer{Ended: ended.add}))
		a.job("job", gocron.CronJob("* * * * *", false), time.Hour)
		b := f.replica("b", 0)
		a.Start()
		time.Sleep(time.Minute + time.Second)
		a.cut()
		b.job("job", gocron.CronJob("* * * * *", false), 0)
		b.Start()
		time.Sleep(2 * time.Minute)
		got := ended.all()
		if len(got) != 1 || !errors.Is(got[0].Err, redlock.ErrLost) || got[0].Took > 12*time.Second {
			t.Errorf("got %+v, want one run that ended with its lock", got)
		} else if text := got[0].Err.Error(); strings.Count(text, "lost") != 1 {
			t.Errorf("got %q, want the cause only once", text)
		}
		a.heal()
		f.stop([]*replica{a, b})
		f.check()
		f.record.All(t, "job", f.due(time.Minute))
	})
}

func TestPanicsErrorsAndExits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		broken := errors.New("broken")
		var ended events
		r := f.replica("a", 0, WithObserver(&Observer{Ended: ended.add}))
		n := 0
		_, err := r.Add("job", everySecond(), func(context.Context, Tick) error {
			n++
			switch n {
			case 1:
				return broken
			case 2:
				panic(broken)
			case 3:
				runtime.Goexit()
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		r.Start()
		time.Sleep(4500 * time.Millisecond)
		r.stop()
		got := ended.all()
		if len(got) != 4 {
			t.Fatalf("%d runs ended, want 4: %+v", len(got), got)
		}
		for i, want := range []func(error) bool{
			func(err error) bool { return errors.Is(err, broken) },
			func(err error) bool { return err != nil },
			func(err error) bool { return errors.Is(err, runs.ErrGoexit) },
			func(err error) bool { return err == nil },
		} {
			if !want(got[i].Err) {
				t.Errorf("run %d: got %v", i+1, got[i].Err)
			}
		}
	})
}

func TestJobsListsJobsAndNextTicks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		midnight := time.Now().UTC()
		s, err := New(newFleet(t, 3).client("a", 0))
		if err != nil {
			t.Fatal(err)
		}
		add := func(name string, when gocron.JobDefinition, takes time.Duration, opts ...JobOption) {
			run := func(context.Context, Tick) error { time.Sleep(takes); return nil }
			if _, err := s.Add(name, when, run, opts...); err != nil {
				t.Fatal(err)
			}
		}
		add("slow", gocron.DurationJob(time.Minute), time.Hour, WithOverlap(OverlapAllow))
		add("once", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(midnight.Add(time.Minute))), 0)
		add("nightly", gocron.CronJob("0 3 * * *", false), 0, WithTags("money"))
		want := []JobInfo{{Name: "nightly", Tags: []string{"money"}, Schedule: "every day at 03:00"},
			{Name: "once", Schedule: "once, at 2000-01-01T00:01:00Z"},
			{Name: "slow", Schedule: "every minute"}}
		check := func(when string) {
			if got := s.Jobs(); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %+v, want %+v", when, got, want)
			}
		}
		s.Jobs()[0].Tags[0] = "the caller's own"
		check("before Start")

		s.Start()
		time.Sleep(10*time.Minute + time.Second)
		want[0].Next = midnight.Add(3 * time.Hour)
		want[2].Next, want[2].Running = midnight.Add(11*time.Minute), true
		check("with ten runs in progress")

		_ = s.Remove("slow")
		_ = s.Shutdown(t.Context())
		want, want[0].Next = want[:2], time.Time{}
		check("after Remove and Shutdown")
	})
}

func TestNewWarnsOfAMaxTTLAboveGrace(t *testing.T) {
	t.Parallel()
	for maxTTL, want := range map[time.Duration]bool{30 * time.Second: false, time.Hour: true} {
		client, err := redlocktest.Start(t, 1).Client(redlock.Config{MaxTTL: maxTTL})
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		s, err := New(client, WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if got := strings.Contains(log.String(), "WithMaxHold"); got != want {
			t.Errorf("MaxTTL %v: got log %q, want a warning: %v", maxTTL, log.String(), want)
		}
	}
}
