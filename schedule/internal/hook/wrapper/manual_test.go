package wrapper_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/hook/wrapper"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func atStart() gocron.JobOption { return gocron.WithStartAt(gocron.WithStartImmediately()) }

func immediately() gocron.JobDefinition {
	return gocron.OneTimeJob(gocron.OneTimeJobStartImmediately())
}

func TestNewSchedulerRunsAJobAtEachStart(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		p := f.program("a", gocron.WithGlobalJobOptions(atStart()))
		p.add(gocron.DurationJob(5*time.Minute), 0)
		f.UntilMinute(2)
		p.Start() // it is already started
		f.UntilMinute(3)
		f.Must(p.StopJobs())
		p.Start()
		f.UntilMinute(6)
		f.WantRunsAfter(0, time.Minute, 3*time.Minute, 5*time.Minute)
		p.wantNoWarning()
	})
}

func TestNewSchedulerSkipsManualRunsDuringARun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		a := f.program("a")
		singleton := a.add(lockertest.EveryHour(), time.Minute, atStart(),
			gocron.WithSingletonMode(gocron.LimitModeReschedule))
		f.UntilMinute(1.5)
		b := f.program("b")
		job := b.add(lockertest.EveryHour(), 0, atStart())
		f.Must(singleton.RunNow())
		f.UntilMinute(3)
		f.Must(job.RunNow())
		f.UntilMinute(4)
		f.WantRunsAfter(0, time.Minute, 3*time.Minute)
		a.wantWarning("manual run skipped")
		b.wantNoWarning()
	})
}

func TestNewSchedulerLogsARunAtTheStartOfAJobWithoutTicks(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		p := f.program("a")
		f.Must(p.StopJobs())
		p.add(lockertest.EveryHour(), 0, atStart(),
			gocron.WithStopAt(gocron.WithStopDateTime(f.At(time.Hour/2))))
		p.Start()
		f.UntilMinute(2)
		p.wantWarning("no tick before its stop time")
	})
}

func TestImmediateJobNamedAfterItsIdentifierWaitsLikeAnyOther(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		id := uuid.New()
		for _, name := range lockertest.Names(2) { // the second retries before the first run has ended
			f.program(name).Job(id.String(), immediately(), time.Second, 5*time.Second,
				gocron.WithIdentifier(id))
			time.Sleep(time.Second)
		}
		f.UntilMinute(2)
		if got := len(f.Record.Runs(id.String())); got != 2 {
			f.Errorf("two calls of NewJob gave %d runs, want 2", got)
		}
	})
}

func TestNewSchedulerLetsOnlyRunNowIgnoreAPause(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		a := f.program("a")
		job := a.add(lockertest.EveryHour(), 0)
		f.Must(schedule.Pause(f.Context(), a.Client, "job", "bad data"))
		b := f.program("b")
		b.add(lockertest.EveryHour(), 0, atStart())
		a.add(immediately(), 0)
		f.UntilMinute(2)
		f.Must(job.RunNow())
		f.UntilMinute(3)
		f.WantRunsAfter(0, 2*time.Minute)
		a.wantWarning("immediate job: schedule: tick paused")
		b.wantNoWarning()
	})
}

func TestNewSchedulerTurnsNoQueuedTickIntoAManualRun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(0.5)
		p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
		job := p.add(lockertest.EveryMinute(), 0)
		_, err := p.NewJob(immediately(), gocron.NewTask(time.Sleep, 195*time.Second))
		f.Must(err)
		f.UntilMinute(0.75)
		f.Must(job.RunNow()) // it waits until 03:45, and so do three ticks
		f.UntilMinute(4.5)
		f.WantRunsAfter(0, 225*time.Second, 225*time.Second, 4*time.Minute) // one is the tick of 03:00
	})
}

func TestImmediateJobsTakeTurnsAndLeaveNothing(t *testing.T) {
	withFleet(t, func(f *fleet) {
		all := []*program{f.program("a"), f.program("b")}
		for i := range 10 {
			all[i%2].add(immediately(), 10*time.Second) // the last waits for longer than longWait
		}
		f.UntilMinute(3)
		runs := f.Record.Runs("job")
		if len(runs) != 10 {
			f.Errorf("got %d runs, want 10", len(runs))
		}
		for i := 1; i < len(runs); i++ {
			if gap := runs[i].Began.Sub(runs[i-1].Began); gap < 10*time.Second {
				f.Errorf("run %d began %v after the one before, want at least 10s", i, gap)
			}
		}
		for _, p := range all {
			p.wantNothingLeft()
			p.wantNoWarning()
		}
	})
}

// The test counts all goroutines, so it is not parallel.
func TestImmediateJobsInSingletonModeLeaveNoGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFleet(t, 1).program("a")
		before := runtime.NumGoroutine()
		for range 200 {
			p.add(immediately(), 0, gocron.WithSingletonMode(gocron.LimitModeReschedule))
		}
		time.Sleep(time.Minute)
		if grown := runtime.NumGoroutine() - before; grown >= 100 {
			t.Errorf("200 jobs have left %d goroutines, want only those of the client", grown)
		}
	})
}

func TestImmediateJobThatCannotRunIsLoggedAndRemoved(t *testing.T) {
	t.Parallel()
	for reason, scene := range map[string]func(*fleet) *program{
		"context canceled": func(f *fleet) *program {
			p := f.program("a")
			p.add(immediately(), 0, gocron.WithContext(canceled()))
			return p
		},
		"context deadline exceeded": func(f *fleet) *program {
			p := f.busyProgram()
			ctx, cancel := context.WithTimeout(f.Context(), time.Second)
			f.Cleanup(cancel)
			p.add(immediately(), 0, gocron.WithContext(ctx))
			return p
		},
		"limit has dropped the run": func(f *fleet) *program {
			p := f.busyProgram(gocron.WithLimitConcurrentJobs(1, gocron.LimitModeReschedule))
			p.add(immediately(), 0)
			return p
		},
		"the scheduler was shut down": func(f *fleet) *program {
			p := f.busyProgram()
			p.add(immediately(), 0)
			time.Sleep(time.Second)
			p.Stop()
			return p
		},
	} {
		t.Run(reason, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.UntilMinute(1)
				p := scene(f)
				f.UntilMinute(2)
				f.WantRunsAfter(time.Minute)
				p.wantWarning("manual run not started")
				p.wantWarning(reason)
				p.wantNothingLeft()
			})
		})
	}
}

// busyProgram returns a program that is one second into an immediate job of five seconds.
func (f *fleet) busyProgram(opts ...gocron.SchedulerOption) *program {
	p := f.program("a", opts...)
	p.add(immediately(), 5*time.Second)
	time.Sleep(time.Second)
	return p
}

func TestImmediateJobsRunOnceAcrossStopJobs(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		p := f.busyProgram()
		p.add(immediately(), 0)
		time.Sleep(time.Second)
		f.Must(p.StopJobs())
		p.Start()
		f.UntilMinute(2)
		f.WantRunsAfter(0, time.Minute, 65*time.Second)
		p.wantNothingLeft()
		p.wantNoWarning()
	})
}

func TestImmediateJobKeepsAWorkingHandle(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		p := f.program("a")
		job := p.add(immediately(), time.Second)
		f.UntilMinute(2)
		f.Must(job.RunNow())
		f.UntilMinute(3)
		f.WantRunsAfter(0, time.Minute, 2*time.Minute)
		p.wantNothingLeft()
		ended, err := job.LastRunCompletedAt()
		if want := f.At(121 * time.Second); err != nil || !ended.Truncate(time.Second).Equal(want) {
			f.Errorf("the last run ended at %v (%v), want %v", ended, err, want)
		}
		if next, err := job.NextRun(); err != nil || !next.IsZero() {
			f.Errorf("the next run is at %v (%v), want none", next, err)
		}
	})
}

func TestImmediateJobsAreLimitedWhileRedisIsDown(t *testing.T) {
	long.Test(t)
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		f.Cut(p.Client)
		var last gocron.Job
		for range wrapper.MaxImmediateJobs {
			last = p.add(immediately(), 0)
		}
		asked := time.Now()
		_, err := p.NewJob(immediately(), emptyTask())
		if !errors.Is(err, gocron.ErrSchedulerBusy) || time.Since(asked) > 0 {
			f.Errorf("got %v after %v, want ErrSchedulerBusy at once", err, time.Since(asked))
		}
		p.add(lockertest.EveryHour(), 0)
		f.Must(p.RemoveJob(last.ID()))
		p.add(immediately(), 0)
	})
}
