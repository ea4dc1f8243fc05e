package schedule

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

func TestCancelEndsOnlyTheRunsThatHaveStarted(t *testing.T) {
	for name, opts := range map[string][]JobOption{
		"attempts": {WithAttempts(3), WithRetry(3, second)},
		"overlap":  {WithOverlap(OverlapAllow)},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				op := f.operator()
				defer f.stop(f.start(2, 40*second, opts...))
				f.sleepUntil(30 * second)
				op.wantError(Cancel(f.Context(), op.c, "job"), ErrNotRunning, `cancel "job"`)
				f.sleepUntil(70 * second)
				op.cancel()
				time.Sleep(second)
				got := op.wantFate(FateFailed, time.Minute)
				if got.Err != "schedule: run canceled by operator" {
					f.Errorf("got %v, want the cancellation as the error", got)
				}
				op.wantError(Cancel(f.Context(), op.c, "job"), ErrNotRunning, "")
				f.sleepUntil(170 * second)
				op.wantFate(FateSucceeded, 2*time.Minute)
				f.wantRunsAfter(0, time.Minute, 2*time.Minute)
				f.wantReports()
			})
		})
	}
}

// A run without a run lock shows only in its tick record. Cancel must find it if a single node has
// kept that record. Cancel must also end a later run that no node has a record of.
func TestCancelAfterNodesLostTheRecordOfARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ended := newFleet(t, 3), new(events)
		op, last := f.operator(), f.nodes.Nodes()[2]
		f.nodes.Nodes()[0].Delay(5 * time.Millisecond) // so that last is among the first to vote
		r := f.replica("a", 0, WithObserver(&Observer{Ended: ended.add}))
		r.job("job", everyMinute(), time.Hour, WithOverlap(OverlapAllow))
		r.Start()
		defer r.stop()
		f.sleepUntil(70 * second)
		last.Stop() // it keeps the record of the first run, and misses that of the second
		f.sleepUntil(125 * second)
		f.powerCut(second, 2)
		f.sleepUntil(160 * second)
		op.cancel()
		time.Sleep(second)
		if got := ended.all(); len(got) != 2 || !errors.Is(got[1].Err, ErrRunCanceled) {
			f.Errorf("got %v, want both runs canceled", got)
		}
	})
}

// A node has the time of its restart only once a client has admitted it. Cancel can come first.
func TestCancelRightAfterANodeLostTheRecordOfARun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		nodes := f.nodes.Nodes()
		a := f.deploy("a", everyHour(), 50*time.Minute, WithOverlap(OverlapAllow))
		f.sleepUntil(59 * time.Minute)
		nodes[2].Cut(a.client) // it misses the commit
		f.sleepUntil(61 * time.Minute)
		nodes[1].Cut(a.client)
		nodes[1].Stop()
		nodes[1].StartEmpty()
		op := f.operator()
		nodes[0].Cut(op.c) // only this node still has the record
		op.wantError(Cancel(f.Context(), op.c, "job"), ErrNotRunning, "")
		a.heal()
		if time.Sleep(15 * second); a.Jobs()[0].Running {
			f.Error("the run is still in progress")
		}
	})
}

// With WithHistory(0) the nodes store no schedule. After a rolling restart of empty nodes, only the
// run lock shows that the job exists.
func TestCancelFindsAJobByItsRunLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ended := newFleet(t, 3), new(events)
		op := f.operator()
		r := f.replica("a", 0, WithObserver(&Observer{Ended: ended.add}))
		r.job("job", everyHour(), 50*time.Minute, WithHistory(0))
		r.Start()
		defer r.stop()
		f.sleepUntil(time.Hour + time.Minute)
		for _, n := range f.nodes.Nodes() {
			n.Stop()
			n.StartEmpty()
			time.Sleep(2 * time.Minute)
		}
		op.cancel()
		time.Sleep(second)
		if got := ended.all(); len(got) != 1 || !errors.Is(got[0].Err, ErrRunCanceled) {
			f.Errorf("got %v, want a canceled run", got)
		}
	})
}

func TestCancelEndsARunWhoseRecordWasDropped(t *testing.T) {
	withFleet(t, func(f *fleet) {
		op, r := f.operator(), f.replica("a", 0)
		_, err := r.Add("job", everyMinute(), func(ctx context.Context, tick Tick) error {
			if tick.At.Equal(f.at(time.Minute)) {
				<-ctx.Done()
			}
			return nil
		}, WithOverlap(OverlapAllow))
		op.must(err)
		r.Start()
		defer r.stop()
		f.sleepUntil(time.Hour + 30*second)
		_ = Cancel(f.Context(), op.c, "job")
		if time.Sleep(second); r.Jobs()[0].Running {
			f.Error("the run is still in progress")
		}
	})
}

func TestResultOfACanceledRun(t *testing.T) {
	for want, result := range map[Fate]error{FateSucceeded: nil, FateFailed: context.Canceled} {
		t.Run(want.String(), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				op, ended := f.operator(), new(events)
				r := f.replica("a", 0, WithObserver(&Observer{Ended: ended.add}))
				_, err := r.Add("job", everyMinute(), func(ctx context.Context, _ Tick) error {
					<-ctx.Done()
					return result
				})
				op.must(err)
				r.Start()
				f.sleepUntil(70 * second)
				go func() { // Cancel also works during Shutdown
					time.Sleep(second)
					_ = Cancel(f.Context(), op.c, "job")
				}()
				r.stop()
				op.wantFate(want, time.Minute)
				if err := ended.all()[0].Err; !errors.Is(err, result) ||
					errors.Is(err, ErrRunCanceled) != (result != nil) {
					f.Errorf("got %v, want %v wrapped in ErrRunCanceled", err, result)
				}
			})
		})
	}
}

// The run lock outlasts a rolling restart of empty nodes, but the record of the tick does not.
func TestCancelEndsARunWhoseRecordIsLost(t *testing.T) {
	withFleet(t, func(f *fleet) {
		op := f.operator()
		a := f.deploy("a", gocron.CronJob("1 * * * *", false), time.Hour)
		for _, n := range f.nodes.Nodes() {
			time.Sleep(2 * time.Minute)
			n.Stop()
			n.StartEmpty()
		}
		time.Sleep(2 * time.Minute)
		op.cancel()
		if time.Sleep(second); a.Jobs()[0].Running {
			f.Error("the run is still in progress")
		}
	})
}

func TestCanceledTickGetsNoFurtherAttempt(t *testing.T) {
	withFleet(t, func(f *fleet) {
		op, when := f.operator(), gocron.CronJob("1 * * * *", false)
		a := f.deploy("a", when, time.Hour, WithAttempts(3))
		f.sleepUntil(70 * second)
		a.crash()
		f.sleepUntil(2 * time.Minute)
		op.cancel()
		f.deploy("b", when, 0, WithAttempts(3))
		f.sleepUntil(4 * time.Minute)
		f.wantRunsAfter(0, time.Minute)
		f.wantReports("1 lost")
		op.wantFate(FateLost, time.Minute)
	})
}

// Cancel read the job before the second attempt was committed, so it names the first one's token.
func TestCancelThatRacesWithAnAttemptEndsIt(t *testing.T) {
	withFleet(t, func(f *fleet) {
		op, when := f.operator(), gocron.CronJob("1 * * * *", false)
		a := f.deploy("a", when, time.Hour, WithAttempts(3))
		f.sleepUntil(70 * second)
		a.crash()
		f.deploy("b", when, time.Hour, WithAttempts(3))
		f.sleepUntil(3 * time.Minute)
		f.writeTo(0, jobscript.Control{Kind: jobscript.ControlCancel, Job: "job",
			Version: int64(f.record.Runs("")[0].Token), Expires: f.at(time.Hour).UnixMilli()})
		time.Sleep(second)
		if got := op.wantFate(FateFailed, time.Minute); got.Tick.Attempt != 2 {
			f.Errorf("got %v, want the second attempt canceled", got)
		}
	})
}
