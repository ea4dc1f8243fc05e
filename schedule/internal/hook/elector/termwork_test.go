package elector_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A handover is a way in which a leader gives up its lease.
type handover func(*schedule.Elector, *redlock.Client) error

var handovers = map[string]handover{
	"Close": func(e *schedule.Elector, _ *redlock.Client) error { return e.Close() },
	"Resign": func(e *schedule.Elector, _ *redlock.Client) error {
		return e.Resign(context.Background())
	},
	"the client's Close": func(_ *schedule.Elector, c *redlock.Client) error { return c.Close() },
}

// wantHandoverAfter checks when a standby leads, if work under Term needs stopsIn to stop.
func wantHandoverAfter(t *testing.T, end handover, stopsIn, want time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		client := f.client("old", 0)
		old, err := schedule.NewElector(client, "cron")
		if err != nil {
			t.Fatal(err)
		}
		defer old.Close()
		time.Sleep(time.Second)
		led := make(chan time.Time, 1)
		f.elector("next", 0, schedule.WithOnChange(func(leading bool) {
			if leading {
				led <- time.Now()
			}
		}))
		time.Sleep(time.Second)
		term, cancel := old.Term(t.Context())
		context.AfterFunc(term, func() { time.AfterFunc(stopsIn, cancel) })
		began := time.Now()
		if err := end(old, client); err != nil {
			t.Error(err)
		}
		if took, limit := time.Since(began), min(stopsIn, time.Second); took > limit+time.Millisecond {
			t.Errorf("the call took %v, want at most %v", took, limit)
		}
		if got := (<-led).Sub(began); got < want || got > want+100*time.Millisecond {
			t.Errorf("work that stops in %v: the standby leads after %v, want %v", stopsIn, got, want)
		}
	})
}

func TestTheLeaseStaysUntilTheWorkUnderTermHasStopped(t *testing.T) {
	t.Parallel()
	for name, end := range handovers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, stopsIn := range []time.Duration{300 * time.Millisecond, 7 * time.Second} {
				wantHandoverAfter(t, end, stopsIn, stopsIn)
			}
		})
	}
}

func TestWorkThatNeverStopsKeepsTheLeaseForOneTTL(t *testing.T) {
	t.Parallel()
	for name, end := range handovers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantHandoverAfter(t, end, time.Hour, redlock.DefaultTTL)
		})
	}
}

func TestAReplicaThatResignsDuringWorkWaitsAfterTheRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newFleet(t, 3).elector("only", 0)
		leads := func() bool {
			term, cancel := e.Term(t.Context())
			defer cancel()
			return term.Err() == nil
		}
		time.Sleep(time.Second)
		_, cancel := e.Term(t.Context())
		if err := e.Resign(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(3 * time.Second)
		cancel()
		cancel() // counts once
		if time.Sleep(900 * time.Millisecond); leads() {
			t.Error("it leads again within a second of the release")
		}
		if time.Sleep(200 * time.Millisecond); !leads() {
			t.Error("it does not lead again")
		}
	})
}

// The bubble panics if a goroutine outlasts the test.
func TestATestNeedNotCancelItsTerm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newFleet(t, 3).elector("only", 0)
		time.Sleep(time.Second)
		if term, _ := e.Term(t.Context()); term.Err() != nil {
			t.Error(context.Cause(term))
		}
	})
}
