package elector_test

import (
	"context"
	"errors"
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
