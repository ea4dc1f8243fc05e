package claim

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
)

// joinRoster lists the replica on the roster until the test ends.
func (c *Claimer) joinRoster(t *testing.T) {
	r := roster.New(t.Context(), *c.Access)
	const isRow = false
	c.Rank = r.NewJob(c.Job, "", isRow)
	go r.Run(func() []*roster.Job { return []*roster.Job{c.Rank} })
}

// A replica leaves a tick to another only if a majority has the record. Otherwise an owner that
// died during its commit would make the tick missed.
func TestTurnEndsAsTakenOnlyAfterCommitOnMajority(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.a.joinRoster(t)
		f.b.joinRoster(t)
		for i := range 20 {
			time.Sleep(2 * time.Second)
			tick, nodes := tickAt(time.Now()), []int{i % 3, (i + 1) % 3}[:1+i%2]
			committed := f.c.commitOn(t, tick, f.c.acquireOnly(t, tick), nodes...)
			err := errors.Join(f.a.AwaitTurn(t.Context(), tick), f.b.AwaitTurn(t.Context(), tick))
			if errors.Is(err, ErrTickTaken) != committed {
				t.Errorf("with a record on the nodes %v: got %v", nodes, err)
			}
		}
	})
}

// A slow replica that won a tick would hold the claim lock and the run lock during the next ticks.
func TestSlowOwnerLetsAPeerGoFirst(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.a.joinRoster(t)
		f.b.joinRoster(t)
		f.a.pace.record(700 * time.Millisecond)
		for range 20 {
			time.Sleep(2 * time.Second)
			tick := NewTick(time.Now(), time.Now().Add(time.Second), 0)
			peer := make(chan time.Duration)
			go func() { peer <- f.b.timeTurn(t, tick) }()
			if slow, healthy := f.a.timeTurn(t, tick), <-peer; slow <= healthy {
				t.Errorf("the slow replica waited %v, want more than its peer's %v", slow, healthy)
			}
		}
	})
}

func TestSlowOwnerWaitsOnlyIfThatCanHelp(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		wantNoWait := func(name string, round, interval time.Duration) {
			f.a.pace.record(round)
			for range 100 { // until the replica owns a tick
				time.Sleep(2 * time.Second)
				if f.a.timeTurn(t, NewTick(time.Now(), time.Now().Add(interval), 0)) == 0 {
					return
				}
			}
			t.Errorf("%s: each tick waited, want no wait for an owner", name)
		}
		f.a.joinRoster(t)
		wantNoWait("no peer", 700*time.Millisecond, time.Second)
		f.b.joinRoster(t)
		time.Sleep(15 * time.Second)
		if !f.a.Rank.HasPeers() {
			t.Fatal("the roster lists no peer")
		}
		wantNoWait("enough time", 700*time.Millisecond, time.Minute)
		wantNoWait("no time to wait", 900*time.Millisecond, time.Second)
	})
}

// timeTurn returns how long the replica waits for its turn.
func (c *Claimer) timeTurn(t *testing.T, tick Tick) time.Duration {
	began := time.Now()
	if err := c.AwaitTurn(t.Context(), tick); err != nil {
		t.Errorf("AwaitTurn: %v", err)
	}
	return time.Since(began)
}

// meetOnRoster lists two replicas on the roster, and waits until c knows its peer.
func (c *Claimer) meetOnRoster(t *testing.T, peer *Claimer) {
	t.Helper()
	c.joinRoster(t)
	peer.joinRoster(t)
	for range 20 {
		c.timeTurn(t, tickAt(time.Now())) // a roster that no tick uses stays idle
		peer.timeTurn(t, tickAt(time.Now()))
		time.Sleep(2 * time.Second)
		if c.Rank.HasPeers() {
			return
		}
	}
	t.Fatal("the roster lists no peer")
}

// ErrTurnCanceled is not reported, so it must not hide a tick that no other replica will run.
func TestStoppingReplicaLeavesATickOnlyToAPeer(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		stopped, stop := context.WithCancel(t.Context())
		stop()
		if err := f.a.AwaitTurn(stopped, tickAt(time.Now())); err != nil {
			t.Errorf("alone: got %v, want nil", err)
		}
		f.a.meetOnRoster(t, f.b)
		if err := f.a.AwaitTurn(stopped, tickAt(time.Now())); !errors.Is(err, ErrTurnCanceled) {
			t.Errorf("with a peer: got %v, want ErrTurnCanceled", err)
		}
	})
}
