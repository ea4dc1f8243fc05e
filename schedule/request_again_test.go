package schedule

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

// firstRun waits until the first tick has the given status, and returns its run.
func (f *requestFixture) firstRun(want Fate) Tick {
	f.Helper()
	f.sleepUntilTick(10 * time.Second)
	return f.wantFate(f.tick, want).Tick
}

// runAgain calls RunAgain, and gives a short run time to end.
func (f *requestFixture) runAgain(seen Tick) error {
	_, err := RunAgain(f.Context(), f.operator.Client, seen)
	time.Sleep(100 * time.Millisecond)
	return err
}

func TestRunAgainReplacesOnlyTheRunThatItsCallerHasSeen(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.replicas(succeeds)
		first := f.firstRun(FateSucceeded)
		f.must(f.runAgain(first))
		f.wantError(f.runAgain(first), ErrTickTaken)
		time.Sleep(time.Minute) // the request has expired
		f.wantError(f.runAgain(first), ErrTickTaken)
		second := f.wantRuns(2)[1]
		if second.Key() != first.Key() || second.Attempt != 2 || !second.Rerun {
			f.Errorf("got %+v after %+v, want attempt 2 of the same tick", second, first)
		}
		f.must(f.runAgain(f.wantFate(f.tick, FateSucceeded).Tick))
		if third := f.wantRuns(3)[2]; third.Attempt != 3 {
			f.Errorf("got attempt %d, want 3", third.Attempt)
		}
	})
}

func TestRunAgainAlsoRerunsAFailureButNotTheFailureOfItsOwnRun(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.replicas(fails)
		first := f.firstRun(FateFailed)
		f.must(f.runAgain(first))
		f.wantError(f.runAgain(first), ErrTickTaken)
		f.wantRuns(2)
	})
}

func TestRunAgainNeedsATickOfTheHistoryAndItsToken(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.replicas(succeeds)
		f.firstRun(FateSucceeded)
		mistyped, err := Why(f.Context(), f.operator.Client, "job", f.tick.Add(-time.Second))
		f.must(err)
		f.wantError(f.runAgain(mistyped.Tick), ErrUnknownTick)
		err = f.runAgain(Tick{Job: "job", At: f.tick})
		if !errors.Is(err, redlock.ErrInvalid) || errors.Is(err, ErrTickTaken) {
			f.Errorf("got %v for a Tick without a Token, want only ErrInvalid", err)
		}
		f.wantRuns(1)
	})
}

// Without a run lock, the history shows a live run as one without a result.
func TestRunAgainRefusesARunThatMayBeInProgress(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.replicas(hangs, WithOverlap(OverlapAllow))
		f.wantError(f.runAgain(f.firstRun(FateNoResult)), ErrTickTaken)
		f.wantRuns(1)
	})
}

func TestNoCallRerunsAManualRun(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.replicas(inTurn(fails, succeeds))
		for _, manual := range []Tick{f.trigger(), f.trigger()} {
			_, rerunErr := Rerun(f.Context(), f.operator.Client, "job", manual.At)
			for _, err := range []error{rerunErr, f.runAgain(manual)} {
				if !errors.Is(err, ErrTickTaken) || !strings.Contains(err.Error(), "Trigger") {
					f.Errorf("got %v, want ErrTickTaken with the advice to call Trigger", err)
				}
			}
		}
		f.wantRuns(2)
	})
}

// One node misses all later ticks, so it keeps the first one after the others have pruned it.
func TestRunAgainRefusesATickThatMostNodesHavePruned(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.when = gocron.CronJob("* * * * *", false)
		r := f.replica("a", succeeds, WithHistory(8))
		first := f.firstRun(FateSucceeded)
		r.links[2].Faults().Down(true)
		time.Sleep(30 * time.Minute)
		f.wantFate(f.tick, FateSucceeded)
		began := time.Now()
		f.wantError(f.runAgain(first), ErrUnknownTick)
		if took := time.Since(began); took > time.Second {
			f.Errorf("the refusal took %v, want it at once", took)
		}
	})
}

func TestASuccessOnOneNodeDoesNotHideThatTheSecondRunIsLost(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		run := inTurn(succeeds, hangs)
		doomed := f.replica("doomed", run, WithAttempts(3))
		first := f.firstRun(FateSucceeded)
		f.refuse("commit", 2)
		f.must(f.runAgain(first))
		f.replica("heir", run, WithAttempts(3))
		doomed.crash()
		f.refuse("commit")
		time.Sleep(5 * time.Minute)
		f.wantFate(f.tick, FateLost)
		f.wantRuns(2)
		if reports := f.missed.all(); len(reports) != 1 {
			f.Errorf("got the reports %+v, want one", reports)
		}
	})
}

func TestARunAgainThatOnlyAMinorityStoresKeepsTheSuccess(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		doomed := f.replica("doomed", succeeds)
		first := f.firstRun(FateSucceeded)
		f.refuse("commit", 1, 2)
		ctx, cancel := context.WithTimeout(f.Context(), 2*time.Second)
		defer cancel()
		if tick, err := RunAgain(ctx, f.operator.Client, first); err == nil {
			f.Fatalf("got %+v for a run that only one node has", tick)
		}
		doomed.crash()
		f.refuse("commit")
		f.replica("heir", succeeds, WithCatchUp(1, time.Hour), WithAttempts(3))
		time.Sleep(5 * time.Minute)
		f.wantFate(f.tick, FateSucceeded)
		f.wantRuns(1)
	})
}

// The row's Since stays while a deploy moves its tick from 00:01 to 00:05, which was never due.
func TestARerunStillShowsThatARowHadAnotherSchedule(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		deploy := func(name, crontab string) *Scheduler {
			row := Job{Name: "job", When: gocron.CronJob(crontab, false), Run: succeeds,
				Since: f.tick.Add(-time.Minute), Options: []JobOption{WithCatchUp(1, time.Hour)}}
			s, err := New(f.client(name).Client, WithObserver(&Observer{Started: f.started.add}),
				WithSource(func(context.Context, ...string) ([]Job, error) { return []Job{row}, nil },
					time.Minute))
			f.must(err)
			s.Start()
			f.Cleanup(func() { _ = s.Shutdown(canceled()) })
			return s
		}
		old := deploy("old", "1 0 * * *")
		f.must(f.runAgain(f.firstRun(FateSucceeded)))
		f.sleepUntilTick(10 * time.Minute)
		f.must(old.Shutdown(f.Context()))
		deploy("new", "5 0 * * *")
		time.Sleep(5 * time.Minute)
		f.wantRuns(2)
	})
}
