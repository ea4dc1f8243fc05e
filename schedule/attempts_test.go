package schedule

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// attemptWithin is what WithAttempts promises, with the default TTL.
const attemptWithin = 10*time.Second + time.Minute

// A trial is a fleet with one job, and hands the attempts of its first tick to the test.
type trial struct {
	*fleet
	all    []*replica
	others time.Duration // how long the runs of later ticks take
	begun  chan *attempt
	last   *attempt

	once  sync.Once
	first time.Time
}

// An attempt runs until its context ends, or until it gets what it is to return.
type attempt struct {
	Tick
	on      *replica
	ctx     context.Context
	returns chan error
}

func everyHour() gocron.JobDefinition { return gocron.CronJob("0 * * * *", false) }

func inTrial(t *testing.T, test func(*trial)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &trial{fleet: newFleet(t, 3), begun: make(chan *attempt, 2*maxAttempts)}
		defer func() {
			for _, r := range f.all {
				_ = r.Shutdown(canceled())
			}
		}()
		test(f)
	})
}

// join starts replicas.
func (f *trial) join(count int, when gocron.JobDefinition, opts ...JobOption) {
	for _, name := range names(len(f.all) + count)[len(f.all):] {
		r := f.replica(name, 0)
		if _, err := r.Add("job", when, f.runOn(r), opts...); err != nil {
			f.Fatal(err)
		}
		r.Start()
		f.all = append(f.all, r)
	}
}

func (f *trial) runOn(r *replica) func(context.Context, Tick) error {
	return func(ctx context.Context, tick Tick) error {
		if f.once.Do(func() { f.first = tick.At }); !tick.At.Equal(f.first) {
			return r.records(f.others)(ctx, tick)
		}
		a := &attempt{tick, r, ctx, make(chan error, 1)}
		f.begun <- a
		select {
		case err := <-a.returns:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// next waits for an attempt, and checks it against the one before.
func (f *trial) next(number int, within time.Duration) *attempt {
	f.Helper()
	select {
	case a := <-f.begun:
		if a.Attempt != number || a.Missed {
			f.Fatalf("got %+v, want attempt %d", a.Tick, number)
		}
		if f.last != nil && (f.last.ctx.Err() == nil || a.Token <= f.last.Token) {
			f.Fatalf("got %+v after %+v, whose context says %v", a.Tick, f.last.Tick, f.last.ctx.Err())
		}
		f.last = a
	case <-time.After(within):
		f.Fatalf("no attempt %d within %v; told: %v", number, within, f.told())
	}
	return f.last
}

// noMore wants no further attempt.
func (f *trial) noMore() {
	f.Helper()
	select {
	case a := <-f.begun:
		f.Fatalf("got %+v, want no further attempt", a.Tick)
	case <-time.After(3 * time.Minute):
	}
}

// wantFate wants the history to say that of the last attempt.
func (f *trial) wantFate(fate Fate) {
	f.Helper()
	got, err := Why(f.Context(), f.client("reader", 0), "job", f.last.At)
	if err != nil || got.Fate != fate || got.Tick != f.last.Tick || got.Replica != f.last.on.name {
		f.Errorf("got %v (%v, %+v), %v; want %v of %+v", got, got.Fate, got.Tick, err, fate, f.last.Tick)
	}
}

func TestAnInterruptedRunGetsAnotherAttempt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		after time.Duration
		fault func(*replica)
		grace time.Duration
	}{
		"it dies at once":           {0, (*replica).crash, spec.MaxDefaultGrace},
		"it dies in a long run":     {20 * time.Minute, (*replica).crash, spec.MaxDefaultGrace},
		"it dies in a long Grace":   {second, (*replica).crash, 30 * time.Minute},
		"it is cut off for a while": {second, func(r *replica) { go outage([]*replica{r}, 15*second) }, spec.MaxDefaultGrace},
		"it is shut down":           {second, func(r *replica) { _ = r.Shutdown(canceled()) }, spec.MaxDefaultGrace},
	} {
		t.Run(name, func(t *testing.T) {
			inTrial(t, func(f *trial) {
				f.join(3, everyHour(), WithAttempts(3), WithGrace(c.grace))
				a := f.next(1, 2*time.Hour)
				time.Sleep(c.after)
				c.fault(a.on)
				a = f.next(2, attemptWithin)
				f.noMore()
				f.wantFate(FateRuns)
				a.returns <- nil
				f.noMore()
				f.wantFate(FateDone)
				f.wantTold()
			})
		})
	}
}

func TestAfterTheLastAttemptATickIsLost(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(5, everyHour(), WithAttempts(3))
		f.next(1, 2*time.Hour).on.crash()
		f.next(2, attemptWithin).on.crash()
		f.next(3, attemptWithin).on.crash()
		f.noMore()
		f.wantFate(FateLost)
		f.wantTold("60+0 lost")
		if told := f.missed.all(); len(told) == 1 && told[0].Tick.Attempt != 3 {
			f.Errorf("told %+v, want attempt 3", told[0].Tick)
		}
	})
}

func TestARunThatFailedIsNotRepeated(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(2, everyHour(), WithAttempts(3))
		f.next(1, 2*time.Hour).returns <- context.DeadlineExceeded
		f.noMore()
		f.wantFate(FateFailed)
		f.wantTold()
	})
}

func TestARunThatEndsInAnOutageIsNotRepeated(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(3, everyHour(), WithAttempts(3))
		a := f.next(1, 2*time.Hour)
		f.noMore()
		time.AfterFunc(second, func() { a.returns <- nil })
		outage(f.all, 5*time.Minute)
		f.noMore()
		f.wantFate(FateDone)
		f.wantTold()
	})
}

func TestShutdownWaitsUntilTheEndIsOnRecord(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(2, everyHour(), WithAttempts(3))
		a := f.next(1, 2*time.Hour)
		a.on.cut()
		time.AfterFunc(4*second, a.on.heal)
		a.returns <- nil
		a.on.stop()
		f.noMore()
		f.wantFate(FateDone)
	})
}

func TestAnAttemptWaitsForTheNextDeploy(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(1, everyHour(), WithAttempts(2))
		_ = f.next(1, 2*time.Hour).on.Shutdown(canceled())
		f.noMore()
		f.wantFate(FateOpen)
		f.join(2, gocron.CronJob("30 * * * *", false), WithAttempts(2))
		f.next(2, attemptWithin)
	})
}

func TestATickThatBeganAsTheOnlyAttemptIsNotRepeated(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(1, everyHour())
		f.next(1, 2*time.Hour).on.crash()
		f.join(2, everyHour(), WithAttempts(3))
		f.noMore()
		f.wantTold("60+0 lost")
	})
}

// Without a history a replica leaves the marks of the first release.
func TestATickOfAReplicaThatNotesNoEndsIsNotRepeated(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(1, everyHour(), WithAttempts(3))
		time.Sleep(time.Minute)
		f.all[0].cut()
		f.join(1, everyHour(), WithHistory(0))
		f.next(1, 2*time.Hour).returns <- nil
		f.all[0].heal()
		f.noMore()
		f.wantTold()
	})
}

func TestOfManyReplicasOneMakesTheNextAttempt(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(3, everyHour(), WithAttempts(3))
		_ = f.next(1, 2*time.Hour).on.Shutdown(canceled())
		f.next(2, attemptWithin)
		time.Sleep(second)
		f.wantFate(FateRuns)
	})
}

func TestAttemptsAfterRestartsOfNodes(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(3, everyHour(), WithAttempts(3))
		restart := func(i int) {
			f.nodes.Node(i).Stop()
			f.nodes.Node(i).Start()
		}
		f.next(1, 2*time.Hour).on.crash()
		restart(0)
		a := f.next(2, attemptWithin)
		if got, err := Why(f.Context(), a.on.client, "job", a.At); err != nil || got.Nodes != 2 {
			f.Errorf("on record on %d nodes, %v; want the 2 that remember the tick", got.Nodes, err)
		}
		a.on.crash()
		restart(1)
		f.noMore()
		f.wantTold("60+0 lost")
	})
}

// Meanwhile the nodes drop the ticks of its time.
func TestALongRunOfAFrequentJobIsLookedAfter(t *testing.T) {
	t.Parallel()
	for name, attempts := range map[string]int{"told": 1, "run again": 2} {
		t.Run(name, func(t *testing.T) {
			inTrial(t, func(f *trial) {
				f.join(3, everySecond(), WithAttempts(attempts))
				for n := range attempts {
					a := f.next(n+1, attemptWithin)
					f.noMore()
					time.Sleep(time.Until(time.Now().Truncate(second).Add(1500 * time.Millisecond)))
					a.on.crash()
				}
				f.noMore()
				lost := slices.DeleteFunc(f.missed.all(), func(e TickEvent) bool {
					return !errors.Is(e.Err, ErrTickLost)
				})
				if len(lost) != 1 || !lost[0].Tick.At.Equal(f.first) {
					f.Errorf("told %v, want the first tick as lost", f.told())
				}
			})
		})
	}
}

func TestAnAttemptGetsBetweenRunsThatLeaveNoTime(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.others = 20*second - 100*time.Millisecond
		f.join(1, everySecond(), WithAttempts(2))
		f.next(1, time.Minute)
		outage(f.all, 15*second)
		f.next(2, attemptWithin+f.others)
	})
}

func TestAnAttemptThatLostItsLockDoesNotBegin(t *testing.T) {
	inTrial(t, func(f *trial) {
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

func TestAttemptsRefuses(t *testing.T) {
	inTrial(t, func(f *trial) {
		f.join(1, everyHour(), WithAttempts(1), WithOverlap(OverlapAllow), WithHistory(0))
		for says, opts := range map[string][]JobOption{
			"(0): must be from 1 to 10":  {WithAttempts(0)},
			"(11): must be from 1 to 10": {WithAttempts(11)},
			"remove OverlapAllow":        {WithAttempts(2), WithOverlap(OverlapAllow)},
			"needs a history":            {WithHistory(0), WithAttempts(2)},
		} {
			_, err := f.all[0].Add("other", everyHour(), f.all[0].records(0), opts...)
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), says) {
				f.Errorf("got %v, want one that matches ErrInvalid and says %q", err, says)
			}
		}
	})
}
