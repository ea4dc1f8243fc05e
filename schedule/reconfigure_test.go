package schedule

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// These tests reconfigure a running service: they add and remove jobs and change job options.

func TestAddRunsATickThatFellBetweenRemoveAndAdd(t *testing.T) {
	withFleet(t, func(f *fleet) {
		r := f.deploy("a", everyMinute(), 0)
		for minute := range time.Duration(3) {
			f.sleepUntil((minute+1)*time.Minute - time.Second)
			if err := r.Remove("job"); err != nil {
				f.Fatal(err)
			}
			time.Sleep(2 * time.Second)
			r.job("job", everyMinute(), 0)
		}
		time.Sleep(50 * time.Second)
		f.wantRunsAfter(0, time.Minute, 2*time.Minute, 3*time.Minute)
		f.wantReports()
	})
}

func TestAddRunsATickSinceStartOnlyOfAKnownJob(t *testing.T) {
	withFleet(t, func(f *fleet) {
		old := f.deploy("old", everyMinute(), 0)
		f.sleepUntil(50 * time.Second)
		old.stop()
		r := f.replica("new", 0)
		r.Start()
		defer r.stop()
		f.sleepUntil(65 * time.Second)
		r.job("job", everyMinute(), 0)
		r.job("unknown", everyMinute(), 0)
		time.Sleep(50 * time.Second)
		f.wantRunsAfter(0, time.Minute)
		f.wantReports()
	})
}

func TestNewestReplicaStartsNextAttempt(t *testing.T) {
	withFleet(t, func(f *fleet) {
		all := make(map[string]*replica)
		up := func(name string) { all[name] = f.deploy(name, halfPast(), time.Hour, WithAttempts(10)) }
		for _, name := range names(4) {
			up(name)
		}
		f.sleepUntil(31 * time.Minute)
		for step := range 6 {
			youngest := fmt.Sprint("new-", step)
			up(youngest)
			time.Sleep(10 * time.Second)
			_ = all[f.record.Runs("")[step].Replica].Shutdown(canceled())
			time.Sleep(time.Minute)
			if runs := f.record.Runs(""); len(runs) != step+2 || runs[step+1].Replica != youngest {
				f.Fatalf("got %+v, want attempt %d on %s", runs, step+2, youngest)
			}
		}
		// The newest replica stops, so an older replica takes over.
		_ = all["new-5"].Shutdown(canceled())
		time.Sleep(time.Minute)
		if runs := f.record.Runs(""); len(runs) != 8 {
			f.Errorf("got %+v, want attempt 8", runs)
		}
	})
}

func (f *fleet) once(since time.Duration) gocron.JobDefinition {
	return gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(f.at(since)))
}

func TestJobThatEndedDuringARestartIsCaughtUp(t *testing.T) {
	t.Parallel()
	catchUp := WithCatchUp(1, time.Hour)
	for name, up := range map[string]func(f *fleet, name string) *replica{
		"one-time job": func(f *fleet, name string) *replica {
			return f.deploy(name, f.once(30*time.Minute), 0, catchUp)
		},
		"one-time job that is new to the nodes": func(f *fleet, name string) *replica {
			if name == "first" {
				return f.replica(name, 0)
			}
			return f.deploy(name, f.once(30*time.Minute), 0, catchUp)
		},
		"WithStopAt": func(f *fleet, name string) *replica {
			return f.deploy(name, halfPast(), 0, catchUp, WithStopAt(f.at(31*time.Minute)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				first := up(f, "first")
				time.Sleep(time.Minute)
				first.stop()
				f.sleepUntil(45 * time.Minute)
				for _, name := range names(3) {
					r := up(f, name)
					time.Sleep(time.Minute)
					if next := r.Jobs()[0].Next; !next.IsZero() {
						f.Errorf("got a next tick at %v, want none", next)
					}
				}
				f.wantRunsAfter(0, 30*time.Minute)
				f.wantReports()
			})
		})
	}
}

func TestOneTimeJobIsRefusedAfterItsCatchUpWindow(t *testing.T) {
	withFleet(t, func(f *fleet) {
		r := f.replica("a", 0)
		defer r.stop()
		f.sleepUntil(2 * time.Hour)
		for _, opts := range [][]JobOption{nil, {WithCatchUp(1, time.Hour)}} {
			_, err := r.Add("job", f.once(59*time.Minute), r.recordingRun(0), opts...)
			if !errors.Is(err, redlock.ErrInvalid) {
				f.Errorf("got %v, want ErrInvalid", err)
			}
		}
	})
}

func TestFinishedJobRetires(t *testing.T) {
	long.Test(t)
	withFleet(t, func(f *fleet) {
		r := f.replica("a", 0)
		defer r.stop()
		once := r.job("once", f.once(time.Minute), 0)
		r.job("stops", everyMinute(), 0, WithStopAt(f.at(3*time.Minute)))
		r.job("still runs", f.once(time.Minute), 4*time.Hour)
		r.job("not yet due", f.once(5*time.Hour), 0)
		r.Start()
		time.Sleep(30 * time.Minute)
		if jobs := r.Jobs(); len(jobs) != 4 {
			f.Errorf("after half an hour: got %+v, want all jobs", jobs)
		}
		time.Sleep(100 * time.Minute)
		if jobs := r.Jobs(); len(jobs) != 2 || jobs[0].Name != "not yet due" || jobs[1].Name != "still runs" {
			f.Errorf("got %+v, want the two jobs that are not finished", jobs)
		}
		if n := len(r.gocron.Jobs()); n != 2 {
			f.Errorf("gocron has %d jobs, want 2", n)
		}

		// The handle of a retired job still works.
		if next, err := once.NextRun(); err != nil || !next.IsZero() {
			f.Errorf("NextRun: got %v, %v; want none", next, err)
		}
		if at, err := once.LastRunStartedAt(); err != nil ||
			!at.Truncate(time.Second).Equal(f.at(time.Minute)) {
			f.Errorf("LastRunStartedAt: got %v, %v; want %v", at, err, f.at(time.Minute))
		}
		if err := errors.Join(once.RunNow(), r.Remove("once")); err != nil {
			f.Error(err)
		}
		if err := r.Remove("once"); !errors.Is(err, redlock.ErrInvalid) {
			f.Errorf("second Remove: got %v, want ErrInvalid", err)
		}
		time.Sleep(3 * time.Hour)
	})
}

func TestChangedOptionsCauseNoFalseReport(t *testing.T) {
	t.Parallel()
	long.Test(t)
	options := map[string][]JobOption{
		"default":      nil,
		"OverlapAllow": {WithOverlap(OverlapAllow)},
		"attempts":     {WithAttempts(3)},
		"catch-up":     {WithCatchUp(3, time.Hour)},
		"no history":   {WithHistory(0)},
		"long Grace":   {WithGrace(time.Hour)},
	}
	for from := range options {
		for to := range options {
			t.Run(from+" to "+to, func(t *testing.T) {
				withFleet(t, func(f *fleet) {
					old := f.deploy("old", everyMinute(), 10*time.Minute+10*time.Second, options[from]...)
					f.sleepUntil(90 * time.Second)
					f.deploy("new", everyMinute(), time.Second, options[to]...)
					if err := old.Remove("job"); err != nil { // its run continues
						f.Fatal(err)
					}
					time.Sleep(15 * time.Minute)
					f.check()
					f.wantReports()
				})
			})
		}
	}
}

func TestEveryMissedTickIsReportedForAnyIntervalAndGrace(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for _, c := range []struct {
		every time.Duration
		opts  []JobOption
		late  int
	}{
		{every: 100 * time.Millisecond},
		{every: 100 * time.Millisecond, opts: []JobOption{WithGrace(time.Minute)}},
		{every: 300 * time.Millisecond, opts: []JobOption{WithHistory(1)}},
		{every: time.Second, opts: []JobOption{WithHistory(1)}},
		{every: time.Second, opts: []JobOption{WithGrace(time.Hour), WithCatchUp(2, 2*time.Hour)}, late: 2},
		{every: time.Minute, opts: []JobOption{WithGrace(2 * time.Hour)}},
		{every: time.Minute, opts: []JobOption{WithGrace(time.Hour), WithCatchUp(2, 2*time.Hour)}, late: 2},
	} {
		for _, fault := range []string{"restart", "late Add", "partition"} {
			t.Run(fmt.Sprint(c.every, " ", len(c.opts), " options, ", fault), func(t *testing.T) {
				withFleet(t, func(f *fleet) {
					when := gocron.DurationJob(c.every)
					time.Sleep(c.every / 2)
					r := f.deploy("a", when, 0, c.opts...)
					time.Sleep(5 * c.every)
					switch down := 40 * c.every; fault {
					case "partition":
						outage([]*replica{r}, down)
					case "restart":
						r.stop()
						time.Sleep(down)
						r = f.deploy("b", when, 0, c.opts...)
					default:
						_ = r.Remove("job")
						time.Sleep(down)
						r.job("job", when, 0, c.opts...)
					}
					time.Sleep(200 * c.every)
					f.stop([]*replica{r})
					late := 0
					for _, run := range f.record.Runs("") {
						if run.Missed {
							late++
						}
					}
					missed := len(f.record.Missed("job", f.due(c.every)))
					if missed < 30 || f.countReported() != missed || late != c.late {
						f.Errorf("%d ticks did not run; got %d reported and %d caught up, want all and %d",
							missed, f.countReported(), late, c.late)
					}
				})
			})
		}
	}
}

func TestCatchUpAfterRestart(t *testing.T) {
	t.Parallel()
	catchUp, afterRestart := WithCatchUp(1, 12*time.Hour), WithCatchUpAfterRestart()
	const hint = "add WithCatchUpAfterRestart;" +
		" it needs an idempotent job and nodes that keep their data)"
	for name, c := range map[string]struct {
		opts     []JobOption
		empty    int // nodes that lose their data
		runs     []time.Duration
		reported string
	}{
		"with the data":      {[]JobOption{afterRestart, catchUp}, 0, []time.Duration{30 * time.Minute}, ""},
		"one node empty":     {[]JobOption{catchUp, afterRestart}, 1, []time.Duration{30 * time.Minute}, ""},
		"most nodes empty":   {[]JobOption{catchUp, afterRestart}, 2, nil, "unknown whether the tick ran"},
		"without the option": {[]JobOption{catchUp}, 0, nil, hint},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				r := f.deploy("a", halfPast(), 0, c.opts...)
				time.Sleep(time.Minute)
				r.stop()
				for _, name := range names(2) { // the second reboot finds nothing to do
					f.powerCut(35*time.Minute, c.empty)
					r = f.deploy(name, halfPast(), 0, c.opts...)
					time.Sleep(2 * time.Minute)
					r.stop()
				}
				f.wantRunsAfter(0, c.runs...)
				got := f.missed.all()
				if len(got) != min(len(c.reported), 1) ||
					len(got) > 0 && !strings.HasSuffix(got[0].Err.Error(), c.reported) {
					f.Errorf("got the reports %v, want %q", got, c.reported)
				}
			})
		})
	}
}

func TestRunThatARebootInterruptsIsRepeatedOnlyWithAttempts(t *testing.T) {
	t.Parallel()
	for attempts := 1; attempts <= 2; attempts++ {
		t.Run(fmt.Sprint("attempts=", attempts), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				opts := []JobOption{WithCatchUp(1, time.Hour), WithCatchUpAfterRestart(), WithAttempts(attempts)}
				r := f.deploy("a", halfPast(), 2*time.Minute, opts...)
				f.sleepUntil(31 * time.Minute)
				r.cut()
				f.powerCut(5*time.Minute, 0)
				f.deploy("b", halfPast(), 0, opts...)
				time.Sleep(2 * time.Minute)
				runs, lost := len(f.record.Runs("")), len(f.missed.all())
				if runs != attempts || lost != 2-attempts {
					f.Errorf("got %d runs and the reports %v, want %d and %d", runs, f.reports(), attempts, 2-attempts)
				}
			})
		})
	}
}

func TestCatchUpAfterRestartNeedsCatchUp(t *testing.T) {
	withFleet(t, func(f *fleet) {
		r := f.replica("a", 0)
		defer r.stop()
		_, err := r.Add("job", everyHour(), r.recordingRun(0), WithCatchUpAfterRestart())
		if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), "needs WithCatchUp") {
			f.Errorf("got %v, want ErrInvalid that names WithCatchUp", err)
		}
	})
}

func TestOverdueOneTimeJobIsNotDroppedSilently(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.sleepUntil(9 * 24 * time.Hour)
		f.powerCut(time.Hour, 0)
		r, log := f.loggingReplica("a", slog.LevelWarn)
		defer r.stop()
		month := WithCatchUp(1, 30*24*time.Hour)
		r.job("before the restart", f.once(9*24*time.Hour), 0, month)
		r.job("long ago", f.once(time.Hour), 0, month)
		r.Start()
		time.Sleep(2 * time.Minute)
		for job, want := range map[string]string{
			"before the restart": "tick lost", "long ago": "more than a week ago",
		} {
			if got := log.lines(job); len(got) != 1 || !strings.Contains(got[0], want) {
				f.Errorf("%s: got %q, want one line with %q", job, got, want)
			}
		}
		_, err := r.Add("refused", f.once(time.Hour), r.recordingRun(0), WithAttempts(3))
		if err == nil || !strings.Contains(err.Error(), "WithCatchUp") {
			f.Errorf("got %v, want an error that names WithCatchUp", err)
		}
	})
}

func TestJobWhoseLastRunFailedStaysForADay(t *testing.T) {
	long.Test(t)
	withFleet(t, func(f *fleet) {
		r := f.replica("a", 0)
		defer r.stop()
		fail := func(context.Context, Tick) error { return errors.New("disk full") }
		if _, err := r.Add("job", f.once(time.Minute), fail); err != nil {
			f.Fatal(err)
		}
		r.Start()
		f.sleepUntil(23 * time.Hour)
		before := len(r.Jobs())
		f.sleepUntil(26 * time.Hour)
		if after := len(r.Jobs()); before != 1 || after != 0 {
			f.Errorf("got %d jobs after 23 h and %d after 26 h, want 1 and 0", before, after)
		}
	})
}
