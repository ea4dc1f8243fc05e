package schedule

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// These tests reconfigure a running service: they add and remove jobs and change job options.

func (f *fleet) once(since time.Duration) gocron.JobDefinition {
	return gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(f.at(since)))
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
