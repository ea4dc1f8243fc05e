package schedule

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestNoTickIsMissedWithoutFaults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(3, 10*time.Second, WithCatchUp(10, time.Hour))
		time.Sleep(time.Hour + 30*time.Second)
		f.stop(all)
		f.check()
		f.wantReports()
		if missed := f.record.Missed("job", f.due(time.Minute)); len(missed) > 0 {
			t.Errorf("did not run: %v", missed)
		}
	})
}

func TestTicksOfAnOutageAreReportedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(3, time.Second)
		time.Sleep(5*time.Minute + 30*time.Second)
		outage(all, 10*time.Minute)
		time.Sleep(10 * time.Minute)
		f.stop(all)
		f.check()
		f.wantReports("15+9")
	})
}

func TestMissedTicksAreRunLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(3, time.Second, WithCatchUp(3, time.Hour))
		time.Sleep(5*time.Minute + 30*time.Second)
		outage(all, 10*time.Minute)
		time.Sleep(10 * time.Minute)
		f.stop(all)
		f.record.Once(f)
		f.wantReports("12+6")
		if got := len(f.record.Missed("job", f.due(time.Minute))); got != 7 {
			t.Errorf("%d ticks did not run, want 7", got)
		}
	})
}

func TestLostRunIsReportedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(3, 10*time.Second, WithCatchUp(10, time.Hour))
		time.Sleep(time.Until(f.began.Truncate(time.Minute).Add(5*time.Minute + 5*time.Second)))
		runs := f.record.Runs("job")
		at := slices.IndexFunc(all, func(r *replica) bool { return r.name == runs[len(runs)-1].Replica })
		all[at].crash()
		time.Sleep(5 * time.Minute)
		f.stop(slices.Delete(all, at, at+1))
		f.wantReports("5+0 lost")
	})
}

func TestCatchUpAfterDowntime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(2, time.Second, WithCatchUp(1, 24*time.Hour))
		time.Sleep(5*time.Minute + 30*time.Second)
		f.stop(all)
		time.Sleep(3 * time.Hour)
		all = f.start(2, time.Second, WithCatchUp(1, 24*time.Hour))
		time.Sleep(5 * time.Minute)
		f.stop(all)
		f.record.Once(f)
		f.wantReports("184+178")
		if got := len(f.record.Missed("job", f.due(time.Minute))); got != 179 {
			t.Errorf("%d ticks did not run, want 179", got)
		}
	})
}

func TestTicksBeforeJobExistedAreNotReported(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(f *fleet){
		"a new job": func(*fleet) {},
		"empty nodes": func(f *fleet) {
			f.stop(f.start(2, time.Second))
			time.Sleep(2 * time.Minute) // the last result write may still be retried
			for _, n := range f.nodes.Nodes() {
				n.Stop()
				n.StartEmpty()
			}
		},
		"another schedule": func(f *fleet) {
			r := f.replica("old", 0)
			r.job("job", gocron.CronJob("*/7 * * * *", false), 0)
			r.Start()
			time.Sleep(10 * time.Minute)
			r.stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 3)
				before(f)
				time.Sleep(time.Hour)
				all := f.start(2, time.Second, WithCatchUp(10, 24*time.Hour))
				time.Sleep(5 * time.Minute)
				f.stop(all)
				f.wantReports()
				for _, run := range f.record.Runs("job") {
					if run.Began.Sub(run.At) > time.Minute {
						t.Errorf("ran late: %v", run)
					}
				}
			})
		})
	}
}

func TestTicksAreReportedLostAfterDataLoss(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(3, time.Second, WithCatchUp(10, time.Hour))
		time.Sleep(5*time.Minute + 30*time.Second)
		for _, n := range f.nodes.Nodes() {
			n.Stop()
		}
		time.Sleep(5 * time.Minute)
		for _, n := range f.nodes.Nodes() {
			n.StartEmpty()
		}
		time.Sleep(10 * time.Minute)
		f.stop(all)
		f.check()
		f.wantReports("10+4 lost")
	})
}

func TestLongOutageCountsEveryTick(t *testing.T) {
	t.Parallel()
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*replica
		for _, name := range names(3) {
			r := f.replica(name, 0)
			r.job("job", everySecond(), 0)
			r.Start()
			all = append(all, r)
		}
		time.Sleep(30*time.Second + 500*time.Millisecond)
		outage(all, 40*time.Minute)
		time.Sleep(time.Minute)
		f.stop(all)
		f.check()
		missed, reported := len(f.record.Missed("job", f.due(time.Second))), f.countReported()
		if reported != missed || missed < 2390 {
			t.Errorf("%d ticks reported in %d events, want the %d that did not run",
				reported, len(f.missed.all()), missed)
		}
	})
}

func TestTickOfStalledReplicaIsCaughtUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*replica
		for _, name := range names(3) {
			r := f.replica(name, 0)
			stallOnce(&r.registry.access, 1500*time.Millisecond, func() {})
			r.job("job", everySecond(), time.Millisecond, WithCatchUp(5, time.Hour))
			r.Start()
			all = append(all, r)
		}
		time.Sleep(2*time.Minute + 500*time.Millisecond)
		f.stop(all)
		f.record.Once(f)
		f.wantReports()
		if missed := f.record.Missed("job", f.due(time.Second)); len(missed) > 0 {
			t.Errorf("did not run: %v", missed)
		}
	})
}

func TestLongRunIsNotLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(3, 20*time.Minute+5*time.Second, WithCatchUp(100, time.Hour))
		time.Sleep(time.Until(f.began.Truncate(time.Minute).Add(63*time.Minute + 30*time.Second)))
		f.stop(all)
		f.check()
		f.wantReports()
		if got := len(f.record.Runs("job")); got != 3 {
			t.Errorf("%d runs, want 3: the ticks in between were skipped", got)
		}
	})
}

func TestCompletedTickIsNotLostAfterDataLoss(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(3, time.Second)
		time.Sleep(time.Until(f.began.Truncate(time.Minute).Add(5*time.Minute + 10*time.Second)))
		for _, n := range f.nodes.Nodes() {
			n.Stop()
			n.StartEmpty()
		}
		time.Sleep(10 * time.Minute)
		f.stop(all)
		if missed := f.record.Missed("job", f.due(time.Minute)); len(missed) != len(f.missed.all()) {
			t.Errorf("did not run: %v; reported: %v", missed, f.reports())
		}
	})
}

func TestRemoveStopsScans(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(1, time.Second, WithCatchUp(10, time.Hour))
		time.Sleep(5*time.Minute + 30*time.Second)
		all[0].cut()
		time.Sleep(5 * time.Minute)
		if err := all[0].Remove("job"); err != nil {
			t.Fatal(err)
		}
		all[0].heal()
		time.Sleep(5 * time.Minute)
		f.stop(all)
		f.wantReports()
		if got := len(f.record.Runs("job")); got != 5 {
			t.Errorf("%d runs, want the 5 before", got)
		}
	})
}

func TestUnderOverlapAllowMissedTicksAreRunLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all := f.start(3, time.Second, WithCatchUp(3, time.Hour), WithOverlap(OverlapAllow))
		time.Sleep(5*time.Minute + 30*time.Second)
		outage(all, 10*time.Minute)
		time.Sleep(10 * time.Minute)
		f.stop(all)
		f.record.Once(f)
		f.wantReports("12+6")
		if got := len(f.record.Missed("job", f.due(time.Minute))); got != 7 {
			t.Errorf("%d ticks did not run, want 7", got)
		}
	})
}

// Two jobs miss ten ticks each. The summary line counts all twenty.
func TestLogCountsEachMissedTick(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		r, log := f.loggingReplica("a", slog.LevelWarn)
		r.job("one", everyMinute(), 0)
		r.job("two", everyMinute(), 0)
		r.Start()
		time.Sleep(5*time.Minute + 30*time.Second)
		outage([]*replica{r}, 10*time.Minute)
		time.Sleep(10 * time.Minute)
		r.stop()
		lines := log.lines("schedule: ticks missed")
		if len(lines) != 1 {
			t.Fatalf("%d summary lines, want 1: %q", len(lines), log.lines(""))
		}
		for _, wantText := range []string{" ticks=20 ", " jobs=2 ", "since=2000-01-01T00:06:00.000Z",
			"until=2000-01-01T00:15:00.000Z"} {
			if !strings.Contains(lines[0], wantText) {
				t.Errorf("got %s, want it to contain %s", lines[0], wantText)
			}
		}
	})
}

func TestWithCatchUpValidation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newFleet(t, 3).replica("a", 0)
		for wantText, opts := range map[string][]JobOption{
			"from 1 to 100 ticks": {WithCatchUp(0, time.Hour)},
			"from 1 to 100":       {WithCatchUp(101, time.Hour)},
			"must be positive":    {WithCatchUp(1, 0)},
			"longer than the":     {WithCatchUp(1, time.Minute), WithGrace(time.Minute)},
			"the Grace of 30s":    {WithCatchUp(1, 20*time.Second)},
			"needs a history":     {WithCatchUp(1, time.Minute), WithHistory(0)},
		} {
			_, err := r.Add("job", everyMinute(), r.recordingRun(0), opts...)
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), wantText) {
				t.Errorf("got %v, want ErrInvalid containing %q", err, wantText)
			}
		}
		r.stop()
	})
}

// Runs that last almost until the next tick leave little time to catch up. A tick that is not
// caught up before the nodes trim its part of the history must be reported.
func TestTicksNotCaughtUpInTimeAreReported(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for _, takes := range []time.Duration{50 * time.Second, 58 * time.Second, 70 * time.Second} {
		t.Run(takes.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 3)
				all := f.start(3, takes, WithCatchUp(100, 24*time.Hour))
				time.Sleep(10*time.Minute + 30*time.Second)
				f.stop(all)
				from := time.Now()
				time.Sleep(80 * time.Minute)
				to := time.Now()
				all = f.start(3, takes, WithCatchUp(100, 24*time.Hour))
				time.Sleep(4 * time.Hour)
				f.stop(all)
				missed, reported := 0, f.countReported()
				for _, at := range f.record.Missed("job", f.due(time.Minute)) {
					if at.After(from) && at.Before(to) {
						missed++
					}
				}
				if reported != missed {
					t.Errorf("%d ticks of the outage did not run, %d were reported", missed, reported)
				}
				t.Logf("of 80 ticks %d did not run", missed)
			})
		})
	}
}

func TestLostTickStringWithoutReplica(t *testing.T) {
	t.Parallel()
	if got := (TickRecord{Fate: FateLost}).String(); !strings.Contains(got, "lost") {
		t.Errorf("got %q, want it to say that the tick was lost", got)
	}
}
