package elector_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func (e *election) delay(roundTrip time.Duration) {
	for _, n := range e.nodes.Nodes() {
		n.Delay(roundTrip)
	}
}

// A deploy stops the leader while its request, or the nodes' reply, is on its way.
func TestAShutdownDuringTheLeadersRoundTripCostsNoTick(t *testing.T) {
	t.Parallel()
	const roundTrip = 1200 * time.Millisecond
	for _, after := range []time.Duration{roundTrip / 4, 3 * roundTrip / 4} {
		inEachElection(t, after.String(), func(e *election) {
			leader, _ := e.join(), e.join()
			e.sleepUntil(59 * time.Second)
			e.delay(roundTrip)
			e.sleepUntil(time.Minute + after)
			e.ok(errors.Join(leader.StopJobs(), leader.Close()))
			e.sleepUntil(100 * time.Second)
			e.want(1, "its task starts with a canceled context")
		})
	}
}

func TestSilentNodesDelayTheEndOfALeadersCallByAtMostNodeTimeout(t *testing.T) {
	t.Parallel()
	const endsAfter = 100 * time.Millisecond
	wantEnd := func(ctx context.Context, e *election, c contender, cause error, after time.Duration) {
		e.cut(c)
		began := time.Now()
		err := c.IsLeader(ctx)
		hasBothCauses := errors.Is(err, redlock.ErrNoQuorum) && errors.Is(err, cause)
		if took := time.Since(began); !hasBothCauses || took != after {
			e.Errorf("got %v after %v, want ErrNoQuorum and %v after %v", err, took, cause, after)
		}
	}
	inElection(t, "after a cancellation", func(e *election) {
		e.config.NodeTimeout = time.Second
		leader := e.join()
		ctx, cancel := context.WithCancel(e.Context())
		time.AfterFunc(endsAfter, cancel)
		wantEnd(ctx, e, leader, context.Canceled, e.config.NodeTimeout)
	})
	inElection(t, "not after a deadline", func(e *election) {
		leader := e.join()
		ctx, cancel := context.WithTimeout(e.Context(), endsAfter)
		defer cancel()
		wantEnd(ctx, e, leader, context.DeadlineExceeded, endsAfter)
	})
}

func TestACallThatHasAlreadyEndedLeavesTheTickToTheNextLeader(t *testing.T) {
	t.Parallel()
	inElection(t, "on the leader", func(e *election) {
		leader, _ := e.join(), e.join()
		e.ok(leader.StopJobs())
		e.sleepUntil(time.Minute)
		ctx, cancel := context.WithCancel(e.Context())
		cancel()
		if err := leader.IsLeader(ctx); !errors.Is(err, context.Canceled) {
			e.Errorf("got %v, want %v", err, context.Canceled)
		}
		time.Sleep(time.Second)
		e.ok(leader.Close())
		e.sleepUntil(100 * time.Second)
		if got := e.runs.Load(); got != 1 {
			e.Errorf("got %d runs, want 1; log: %q", got, e.log.Lines("level=WARN"))
		}
	})
}

// Two of three nodes are silent for 14 s, which ends the lease.
func TestATickStartsAfterAnOutageWhoseNodesReturnOneByOne(t *testing.T) {
	t.Parallel()
	for _, apart := range []time.Duration{100 * time.Millisecond, 600 * time.Millisecond, time.Minute} {
		for before := 700 * time.Millisecond; before < 7*time.Second; before += 2 * time.Second {
			inElection(t, fmt.Sprint(apart, " apart, from ", before, " before"), func(e *election) {
				e.crontab("0 1 0 * * *")
				e.join()
				e.join()
				e.sleepUntil(time.Minute - before)
				e.nodes.Node(0).Cut()
				e.nodes.Node(1).Cut()
				time.Sleep(14 * time.Second)
				e.nodes.Node(0).Heal()
				time.Sleep(apart)
				e.nodes.Node(1).Heal()
				e.sleepUntil(3 * time.Minute)
				e.want(1, "tick started late")
			})
		}
	}
}

// The leader is cut off until about the end of its lease. Its keys last a little longer.
func TestNodesThatReturnAtTheEndOfTheLeaseCostNoTick(t *testing.T) {
	t.Parallel()
	for after := 4 * time.Second; after < 9*time.Second; after += 400 * time.Millisecond {
		inElection(t, after.String(), func(e *election) {
			leader, _ := e.join(), e.join()
			e.sleepUntil(59500 * time.Millisecond)
			e.cut(leader)
			e.sleepUntil(time.Minute + after)
			e.heal()
			e.sleepUntil(100 * time.Second)
			e.want(1, "connected")
		})
	}
}

// The leader's clock jumps during the dry run, as after a suspend. That ends the lease's validity,
// but the nodes still have its keys.
func TestALeaseThatEndsDuringTheDryRunCostsNoTick(t *testing.T) {
	t.Parallel()
	inElection(t, "beside a standby", func(e *election) {
		const roundTrip = 100 * time.Millisecond
		e.sleepUntil(2 * time.Second) // so that no renewal is due at 1:00
		leader, _ := e.join(), e.join()
		e.delay(roundTrip)
		e.sleepUntil(time.Minute + 3*roundTrip/4)
		e.nodes.StepClock(leader.client, redlock.DefaultTTL)
		e.sleepUntil(100 * time.Second)
		e.want(1, "tick started late")
	})
}

// The nodes store the first mark of a term, and fall silent for 14 s before their replies arrive.
func TestAMarkThatWasStoredButNotConfirmedIsReported(t *testing.T) {
	t.Parallel()
	inElection(t, "on the only replica", func(e *election) {
		const roundTrip = 100 * time.Millisecond
		only := e.join()
		e.delay(roundTrip)
		e.sleepUntil(time.Minute + 9*roundTrip/10)
		for _, n := range e.nodes.Nodes() {
			n.LoseReplies(1)
		}
		e.sleepUntil(time.Minute + 7*roundTrip/4)
		e.cut(only)
		time.Sleep(14 * time.Second)
		e.heal()
		e.sleepUntil(100 * time.Second)
		e.want(0, "tick may not have run")
	})
}

func TestOnlyTheFirstTickOfABurstNeedsTwoRoundTrips(t *testing.T) {
	t.Parallel()
	inElection(t, "within the guard", func(e *election) {
		const roundTrip = 30 * time.Millisecond
		leader := e.joinWithoutGocron()
		e.delay(roundTrip)
		for i, want := range []time.Duration{2 * roundTrip, roundTrip, roundTrip} {
			began := time.Now()
			e.ok(leader.IsLeader(context.Background()))
			if got := time.Since(began); got != want {
				e.Errorf("tick %d took %v, want %v", i, got, want)
			}
		}
	})
}
