package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// attemptWithin is enough time for the next attempt, also during a short outage or a deploy.
const attemptWithin = 10*time.Second + time.Minute

// An attemptFixture is a fleet with one job. The test controls each attempt of the job's first
// tick.
type attemptFixture struct {
	*fleet
	all          []*replica
	laterRunTime time.Duration // how long the runs of later ticks take
	started      chan *attempt
	last         *attempt

	once  sync.Once
	first time.Time
}

// An attempt runs until its context ends or the test sends a result on returns.
type attempt struct {
	Tick
	on      *replica
	ctx     context.Context
	returns chan error
}

func withAttemptFixture(t *testing.T, test func(*attemptFixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &attemptFixture{fleet: newFleet(t, 3), started: make(chan *attempt, 2*maxAttempts)}
		defer func() {
			for _, r := range f.all {
				_ = r.Shutdown(canceled())
			}
		}()
		test(f)
	})
}

// join starts count more replicas with the job.
func (f *attemptFixture) join(count int, when gocron.JobDefinition, opts ...JobOption) {
	for _, name := range names(len(f.all) + count)[len(f.all):] {
		r := f.replica(name, 0)
		if _, err := r.Add("job", when, f.runOn(r), opts...); err != nil {
			f.Fatal(err)
		}
		r.Start()
		f.all = append(f.all, r)
	}
}

func (f *attemptFixture) runOn(r *replica) func(context.Context, Tick) error {
	return func(ctx context.Context, tick Tick) error {
		if f.once.Do(func() { f.first = tick.At }); !tick.At.Equal(f.first) {
			return r.recordingRun(f.laterRunTime)(ctx, tick)
		}
		a := &attempt{tick, r, ctx, make(chan error, 1)}
		f.started <- a
		select {
		case err := <-a.returns:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// next waits for the next attempt. The previous attempt must have ended and must have a smaller
// fencing token.
func (f *attemptFixture) next(number int, within time.Duration) *attempt {
	f.Helper()
	select {
	case a := <-f.started:
		if a.Attempt != number || a.Missed {
			f.Fatalf("got %+v, want attempt %d", a.Tick, number)
		}
		if f.last != nil && (f.last.ctx.Err() == nil || a.Token <= f.last.Token) {
			f.Fatalf("got %+v after %+v, whose context error is %v", a.Tick, f.last.Tick, f.last.ctx.Err())
		}
		f.last = a
	case <-time.After(within):
		f.Fatalf("no attempt %d within %v; reported: %v", number, within, f.reports())
	}
	return f.last
}

// wantNoAttempt fails the test if an attempt starts in the next three minutes.
func (f *attemptFixture) wantNoAttempt() {
	f.Helper()
	select {
	case a := <-f.started:
		f.Fatalf("got %+v, want no further attempt", a.Tick)
	case <-time.After(3 * time.Minute):
	}
}

// wantStatus checks the status of the last attempt in the history.
func (f *attemptFixture) wantStatus(status Fate) {
	f.Helper()
	got, err := Why(f.Context(), f.client("reader", 0), "job", f.last.At)
	if err != nil || got.Fate != status || got.Tick != f.last.Tick || got.Replica != f.last.on.name {
		f.Errorf("got %v (%v, %+v), %v; want %v of %+v",
			got, got.Fate, got.Tick, err, status, f.last.Tick)
	}
}

func TestInterruptedRunGetsAnotherAttempt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		after time.Duration
		fault func(*replica)
		grace time.Duration
	}{
		"immediate crash":       {0, (*replica).crash, spec.MaxDefaultGrace},
		"crash in a long run":   {20 * time.Minute, (*replica).crash, spec.MaxDefaultGrace},
		"crash in a long Grace": {second, (*replica).crash, 30 * time.Minute},
		"partition": {second,
			func(r *replica) { go outage([]*replica{r}, 15*second) }, spec.MaxDefaultGrace},
		"shutdown": {second, func(r *replica) { _ = r.Shutdown(canceled()) }, spec.MaxDefaultGrace},
	} {
		t.Run(name, func(t *testing.T) {
			withAttemptFixture(t, func(f *attemptFixture) {
				f.join(3, everyHour(), WithAttempts(3), WithGrace(c.grace))
				a := f.next(1, 2*time.Hour)
				time.Sleep(c.after)
				c.fault(a.on)
				a = f.next(2, nextAttemptWithin)
				f.wantNoAttempt()
				f.wantStatus(FateRunning)
				a.returns <- nil
				f.wantNoAttempt()
				f.wantStatus(FateSucceeded)
				f.wantReports()
			})
		})
	}
}

func TestTickIsLostAfterLastAttempt(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(5, everyHour(), WithAttempts(3))
		f.next(1, 2*time.Hour).on.crash()
		f.next(2, attemptWithin).on.crash()
		f.next(3, attemptWithin).on.crash()
		f.wantNoAttempt()
		f.wantStatus(FateLost)
		f.wantReports("60 lost")
		if reported := f.missed.all(); len(reported) == 1 && reported[0].Tick.Attempt != 3 {
			f.Errorf("reported %+v, want attempt 3", reported[0].Tick)
		}
	})
}

func TestRunThatFailedIsNotRepeated(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(2, everyHour(), WithAttempts(3))
		f.next(1, 2*time.Hour).returns <- context.DeadlineExceeded
		f.wantNoAttempt()
		f.wantStatus(FateFailed)
		f.wantReports()
	})
}

func TestRunThatEndsInAnOutageIsNotRepeated(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(3, everyHour(), WithAttempts(3))
		a := f.next(1, 2*time.Hour)
		f.wantNoAttempt()
		time.AfterFunc(second, func() { a.returns <- nil })
		outage(f.all, 5*time.Minute)
		f.wantNoAttempt()
		f.wantStatus(FateSucceeded)
		f.wantReports()
	})
}

func TestShutdownWaitsForResultWrite(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(2, everyHour(), WithAttempts(3))
		a := f.next(1, 2*time.Hour)
		a.on.cut()
		time.AfterFunc(4*second, a.on.heal)
		a.returns <- nil
		a.on.stop()
		f.wantNoAttempt()
		f.wantStatus(FateSucceeded)
	})
}

func TestAttemptWaitsForTheNextDeploy(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(1, everyHour(), WithAttempts(2))
		_ = f.next(1, 2*time.Hour).on.Shutdown(canceled())
		f.wantNoAttempt()
		f.wantStatus(FateOpen)
		f.join(2, gocron.CronJob("30 * * * *", false), WithAttempts(2))
		f.next(2, attemptWithin)
	})
}

func TestTickThatBeganAsTheOnlyAttemptIsNotRepeated(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(1, everyHour())
		f.next(1, 2*time.Hour).on.crash()
		f.join(2, everyHour(), WithAttempts(3))
		f.wantNoAttempt()
		f.wantReports("60 lost")
	})
}

// With WithHistory(0), a replica writes tick records in the format of the first release, without
// run results.
func TestTickWithoutHistoryIsNotRepeated(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(1, everyHour(), WithAttempts(3))
		time.Sleep(time.Minute)
		f.all[0].cut()
		f.join(1, everyHour(), WithHistory(0))
		f.next(1, 2*time.Hour).returns <- nil
		f.all[0].heal()
		f.wantNoAttempt()
		f.wantReports()
	})
}

func TestAttemptsAfterRestartsOfNodes(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(3, everyHour(), WithAttempts(3))
		restart := func(i int) {
			f.nodes.Node(i).Stop()
			f.nodes.Node(i).Start()
		}
		f.next(1, 2*time.Hour).on.crash()
		restart(0)
		a := f.next(2, attemptWithin)
		if got, err := Why(f.Context(), a.on.client, "job", a.At); err != nil || got.Nodes != 2 {
			f.Errorf("recorded on %d nodes, %v; want the 2 that kept their data", got.Nodes, err)
		}
		a.on.crash()
		restart(1)
		f.wantNoAttempt()
		f.wantReports("60 lost")
	})
}

// The run takes so long that the nodes trim the tick records from the time when it started.
func TestLongRunOfFrequentJobIsRecovered(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for name, attempts := range map[string]int{"reported": 1, "retried": 2} {
		t.Run(name, func(t *testing.T) {
			withAttemptFixture(t, func(f *attemptFixture) {
				f.join(3, everySecond(), WithAttempts(attempts))
				for n := range attempts {
					a := f.next(n+1, attemptWithin)
					f.wantNoAttempt()
					time.Sleep(time.Until(time.Now().Truncate(second).Add(1500 * time.Millisecond)))
					a.on.crash()
				}
				f.wantNoAttempt()
				lost := slices.DeleteFunc(f.missed.all(), func(e TickEvent) bool {
					return !errors.Is(e.Err, ErrTickLost)
				})
				if len(lost) != 1 || !lost[0].Tick.At.Equal(f.first) {
					f.Errorf("reported %v, want the first tick as lost", f.reports())
				}
			})
		})
	}
}

func TestAttemptStartsBetweenBackToBackRuns(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.laterRunTime = 20*second - 100*time.Millisecond
		f.join(1, everySecond(), WithAttempts(2))
		f.next(1, time.Minute)
		outage(f.all, 15*second)
		f.next(2, attemptWithin+f.laterRunTime)
	})
}

func TestAttemptThatLostItsLockDoesNotBegin(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		r := f.replica("a", 0, WithObserver(&Observer{Started: func(e TickEvent) {
			if e.Tick.Attempt == 1 {
				outage(f.all, 15*second)
			}
		}}))
		if _, err := r.Add("job", everyHour(), f.runOn(r), WithAttempts(2)); err != nil {
			f.Fatal(err)
		}
		f.all = append(f.all, r)
		r.Start()
		f.next(2, time.Hour+attemptWithin)
	})
}

func TestWithAttemptsValidation(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		f.join(1, everyHour(), WithAttempts(1), WithOverlap(OverlapAllow), WithHistory(0))
		for wantText, opts := range map[string][]JobOption{
			"(0): must be from 1 to 10":  {WithAttempts(0)},
			"(11): must be from 1 to 10": {WithAttempts(11)},
			"remove OverlapAllow":        {WithAttempts(2), WithOverlap(OverlapAllow)},
			"needs a history":            {WithHistory(0), WithAttempts(2)},
		} {
			_, err := f.all[0].Add("other", everyHour(), f.all[0].recordingRun(0), opts...)
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), wantText) {
				f.Errorf("got %v, want ErrInvalid containing %q", err, wantText)
			}
		}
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
