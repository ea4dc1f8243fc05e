package backend

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// newTestClock returns a NodeClock on three in-memory nodes. The NodeClock is not synchronized yet.
func newTestClock(t *testing.T) *NodeClock {
	t.Helper()
	client, err := redlocktest.Start(t, 3).Client(redlock.Config{})
	if err != nil {
		t.Fatal(err)
	}
	return NewNodeClock(Open(client))
}

func TestTimersCanBeReset(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTestClock(t)
		var fired atomic.Int64
		timer := c.AfterFunc(time.Second, func() { fired.Add(1) })
		time.Sleep(500 * time.Millisecond)
		if !timer.Reset(time.Second) {
			t.Error("Reset of a pending timer: got false")
		}
		time.Sleep(1100 * time.Millisecond)
		if fired.Load() != 1 || timer.Reset(time.Second) {
			t.Errorf("fired %d times, want once", fired.Load())
		}
		time.Sleep(2 * time.Second)
		if fired.Load() != 2 || timer.Chan() != nil {
			t.Errorf("fired %d times, want twice", fired.Load())
		}
	})
}

// Every claim corrects the clock. If each correction reset all timers, thousands of jobs due at
// once would keep three replicas busy for 1.5 s.
func TestAnAccurateClockDoesNotResetTimers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTestClock(t)
		c.Sync(t.Context())
		fired := false
		timer := c.AfterFunc(time.Second, func() { fired = true }).(*clockTimer)
		timer.timer.Stop() // now it fires only if the clock resets it
		c.ClaimAnswered()
		time.Sleep(2 * time.Second)
		if fired {
			t.Error("the clock reset the timer although it needed no correction")
		}
	})
}
