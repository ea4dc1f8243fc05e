package wrapper_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// work is a task that records its tick, and then works for a minute unless its context ends.
func (p *program) work(ctx context.Context) error {
	tick, ok := schedule.TickFromContext(ctx)
	if !ok {
		tick.At = time.Now().Truncate(time.Second)
	}
	defer p.Fleet.Record.Begin(ticktest.Run{Job: "job", At: tick.At, Replica: p.Name})()
	clock.Sleep(ctx, time.Minute)
	return ctx.Err()
}

// addTask adds a job named "job" that is due at minute 5 of each hour.
func (p *program) addTask(task gocron.Task, opts ...gocron.JobOption) gocron.Job {
	p.Fleet.Helper()
	job, err := p.NewJob(gocron.CronJob("5 * * * *", false), task,
		append(opts, gocron.WithName("job"))...)
	p.Fleet.Must(err)
	return job
}

// wantFate checks the status of the tick of minute 5, and that its error has the given text.
func (f *fleet) wantFate(fate schedule.Fate, text string) {
	f.Helper()
	got, err := schedule.Why(f.Context(), f.Client("operator", 0), "job", f.At(5*time.Minute))
	if err != nil || got.Fate != fate || !strings.Contains(got.Err, text) {
		f.Errorf("got %q and the error %v, want %v with %q", got, err, fate, text)
	}
}

func TestTheResultOfATaskIsStoredAndReachesGocron(t *testing.T) {
	t.Parallel()
	full := errors.New("disk full")
	for name, c := range map[string]struct {
		task  any
		fate  schedule.Fate
		text  string
		heard error
	}{
		"no result": {func() {}, schedule.FateSucceeded, "", nil},
		"an error":  {func() (int, error) { return 0, full }, schedule.FateFailed, "disk full", full},
		"a panic":   {func() { panic("no map") }, schedule.FateFailed, "no map", gocron.ErrPanicRecovered},
		"nil pointer": {func() *redlock.NodeError { return nil }, schedule.FateSucceeded, "",
			(*redlock.NodeError)(nil)},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				var heard error
				p.addTask(gocron.NewTask(c.task), gocron.WithEventListeners(
					gocron.AfterJobRunsWithPanic(func(uuid.UUID, string, any) {}),
					gocron.AfterJobRunsWithError(func(_ uuid.UUID, _ string, err error) { heard = err })))
				f.UntilMinute(7)
				p.Stop()
				f.wantFate(c.fate, c.text)
				f.WantReports()
				p.wantNoWarning()
				if !errors.Is(heard, c.heard) {
					f.Errorf("the listener got %v, want %v", heard, c.heard)
				}
			})
		})
	}
}

func TestOnlyAnInterruptedRunIsReportedOrRepeated(t *testing.T) {
	t.Parallel()
	for way, interrupts := range map[string]bool{"Shutdown": true, "StopJobs": true,
		"WithContext": true, "RemoveJob": false, "Cancel": false} {
		for _, repeats := range []bool{false, true} {
			t.Run(fmt.Sprint(way, ", repeats ", repeats), func(t *testing.T) {
				withFleet(t, func(f *fleet) {
					ctx, cancel := context.WithCancel(f.Context())
					defer cancel()
					a, option := f.program("a"), schedule.RepeatUnfinished(repeats)
					job := a.addTask(gocron.NewTask(a.work), option, gocron.WithContext(ctx))
					f.UntilMinute(5.1)
					b := f.program("b")
					b.addTask(gocron.NewTask(b.work), option)
					f.Must(map[string]func() error{
						"Shutdown": a.Shutdown, "StopJobs": a.StopJobs,
						"WithContext": func() error { cancel(); return nil },
						"RemoveJob":   func() error { return a.RemoveJob(job.ID()) },
						"Cancel":      func() error { return schedule.Cancel(ctx, b.Client, "job") },
					}[way]())
					f.UntilMinute(9)
					switch {
					case !interrupts:
						f.WantRunsAfter(0, 5*time.Minute)
						f.wantFate(schedule.FateFailed, "canceled")
						f.WantReports()
					case repeats:
						if got := a.log.Lines("left for a repeat"); len(got) != 1 {
							f.Errorf("got %q, want one line on the interrupted run", got)
						}
						f.WantRunsAfter(0, 5*time.Minute, 5*time.Minute)
						f.wantFate(schedule.FateSucceeded, "")
						f.WantReports()
					default:
						f.WantRunsAfter(0, 5*time.Minute)
						f.wantFate(schedule.FateFailed, "interrupted")
						f.WantReports("5 lost")
					}
				})
			})
		}
	}
}

func TestAnInterruptedTaskWithoutAnErrorResultCanBeRerun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.addTask(gocron.NewTask(func(ctx context.Context) { _ = p.work(ctx) }))
		f.UntilMinute(5.1)
		f.Must(p.StopJobs())
		f.WantReports("5 lost")
		f.wantFate(schedule.FateFailed, "WithoutCancel")
		p.Start()
		_, err := schedule.Rerun(f.Context(), p.Client, "job", f.At(5*time.Minute))
		f.Must(err)
		f.UntilMinute(7)
		f.wantFate(schedule.FateSucceeded, "")
	})
}

func TestATaskThatReturnsNilHasFinishedInSpiteOfShutdown(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.addTask(gocron.NewTask(func(ctx context.Context) error {
			return p.work(context.WithoutCancel(ctx))
		}))
		f.UntilMinute(5.9)
		p.Stop()
		f.wantFate(schedule.FateSucceeded, "")
		f.WantReports()
	})
}

func TestAnEndedContextArgumentDelaysOneTickAndInterruptsNone(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		startup, cancel := context.WithCancel(f.Context())
		p.addTask(gocron.NewTask(func(ctx context.Context) { _ = p.work(ctx) }, startup))
		cancel()
		f.UntilMinute(66)
		f.WantRunsAfter(0, 5*time.Minute+15*time.Second, 65*time.Minute)
		f.wantFate(schedule.FateSucceeded, "")
		f.WantReports()
		p.wantWarning("context argument has ended")
	})
}

func TestShutdownWaitsBrieflyForAReportThatCallsTheScheduler(t *testing.T) {
	t.Parallel()
	for blocks, want := range map[time.Duration]time.Duration{
		time.Second: time.Second, time.Minute: 5 * time.Second,
	} {
		t.Run(blocks.String(), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				var s gocron.Scheduler
				l, err := schedule.NewLocker(f.Client("a", 0), schedule.WithMissed(func(schedule.TickEvent) {
					s.Jobs()
					_ = s.StopJobs()
					time.Sleep(blocks)
				}))
				f.Must(err)
				s, err = l.NewScheduler(gocron.WithLocation(time.UTC))
				f.Must(err)
				_, err = s.NewJob(lockertest.EveryMinute(),
					gocron.NewTask(func(ctx context.Context) { <-ctx.Done() }), gocron.WithName("job"))
				f.Must(err)
				s.Start()
				f.UntilMinute(1.5)
				began := time.Now()
				f.Must(s.Shutdown())
				if got := time.Since(began).Round(time.Second); got != want {
					f.Errorf("Shutdown took %v, want %v", got, want)
				}
				time.Sleep(blocks)
			})
		})
	}
}

func TestATaskOutlivesItsLockAndIsNotOverlapped(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		f.UntilMinute(4.5)
		a.add(lockertest.EveryMinute(), 200*time.Second)
		f.CutBetween(5.5, 6.1, a.Client)
		f.program("b").add(lockertest.EveryMinute(), 0)
		f.UntilMinute(8.9)
		f.WantRunsAfter(0, 5*time.Minute)
		f.wantFate(schedule.FateSucceeded, "")
		f.WantReports()
	})
}

func TestATaskThatAnotherReplicaOverlapsWarnsOfIt(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		f.UntilMinute(4.5)
		a.add(lockertest.EveryMinute(), 100*time.Second)
		f.UntilMinute(5.1)
		f.program("b").add(lockertest.EveryMinute(), 0)
		f.CutBetween(5.5, 6.2, a.Client)
		f.UntilMinute(6.9)
		a.wantWarning("runs overlap")
		f.wantFate(schedule.FateSucceeded, "")
	})
}

func TestAContextOutlivesItsTaskButPassesItsTickToNoOtherJob(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.addTask(gocron.NewTask(func(ctx context.Context) error {
			_, err := p.NewJob(f.oneTimeAt(6*time.Minute), gocron.NewTask(p.work, ctx),
				gocron.WithName("follow-up"))
			return err
		}))
		f.UntilMinute(8)
		f.WantRunsAfter(0, 6*time.Minute)
		p.wantNoWarning()
	})
}
