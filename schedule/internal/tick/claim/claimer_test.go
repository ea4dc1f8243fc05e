package claim

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// In these tests, a replica dies by stopping between two messages.

func TestTickIsTakenOnce(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		first := f.a.mustWin(t, tick)
		f.b.mustLose(t, tick, taken, redlock.ErrNoQuorum, ErrTickUndecided)
		f.a.mustLose(t, tick, taken, redlock.ErrNoQuorum)
		next := tickAt(time.Now().Add(time.Second))
		time.Sleep(time.Second)
		if second := f.c.mustWin(t, next); second.Fencing <= first.Fencing {
			t.Errorf("got fencing token %d, want more than %d", second.Fencing, first.Fencing)
		}
	})
}

func TestThirdReplicaWinsAfterTwoDieBeforeCommit(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		f.a.acquireOnly(t, tick)
		time.Sleep(time.Second + time.Millisecond)
		f.b.acquireOnly(t, tick)
		began := time.Now()
		f.c.mustWin(t, tick)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("c won after %v, want as soon as b's claim lock expires", took)
		}
	})
}

// Replica a commits on nodes 0 and 1. Node 1 restarts empty and votes again, and a later claim
// reaches only nodes 1 and 2.
func TestNodeThatLostTickRecordProvesNothing(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		if out := f.a.acquireOnly(t, tick); !f.a.commitOn(t, tick, out, 0, 1) {
			t.Fatal("the commit failed")
		}
		f.nodes.Node(1).StartEmpty()
		time.Sleep(12 * time.Second)
		f.nodes.Node(0).Stop()
		f.b.mustLose(t, tick, undecided, ErrTickTaken, redlock.ErrHeld)
	})
}

// Node 1 restarts from a snapshot. It has records of an older and a newer tick, but that says
// nothing about the tick in between.
func TestNodeRestoredFromSnapshotProvesNothing(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.a.mustWin(t, tickAt(time.Now()))
		time.Sleep(time.Second)
		tick := tickAt(time.Now())
		if out := f.a.acquireOnly(t, tick); !f.a.commitOn(t, tick, out, 0, 2) {
			t.Fatal("the commit failed")
		}
		f.nodes.Node(1).Start()
		time.Sleep(12 * time.Second)
		f.a.mustWin(t, tickAt(time.Now()))
		f.nodes.Node(0).Stop()
		f.nodes.Node(2).StartEmpty()
		time.Sleep(12 * time.Second)
		f.b.mustLose(t, tick, undecided, ErrTickTaken, redlock.ErrHeld)
	})
}

// Two replicas each commit on one node and die. The two records have different owners, so they do
// not form a majority.
func TestPartialCommitsDoNotAddUp(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		f.a.commitOn(t, tick, f.a.acquireOnly(t, tick), 0)
		time.Sleep(time.Second + time.Millisecond)
		f.b.commitOn(t, tick, f.b.acquireOnly(t, tick), 1)
		time.Sleep(time.Second + time.Millisecond)
		f.c.mustWin(t, tick)
		f.a.mustLose(t, tick, taken)
	})
}

// Replica a commits on one node and dies, and another node is down. The commit may have reached
// that node too, so no other replica may run the tick.
func TestPartialCommitWithNodeDownIsUndecided(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		f.a.commitOn(t, tick, f.a.acquireOnly(t, tick), 0)
		f.nodes.Node(1).Stop()
		time.Sleep(time.Second + time.Millisecond)
		done := make(chan error, 1)
		go func() {
			_, err := f.b.Claim(t.Context(), tick)
			done <- err
		}()
		time.Sleep(5 * time.Second)
		select {
		case err := <-done:
			t.Fatalf("got %v, want the claim to wait for the node that is down", err)
		default:
		}
		// The node restarts with its data. Its quarantine ends within the Grace of 30 s.
		f.nodes.Node(1).Start()
		if err := <-done; err == nil {
			t.Error("b won with the vote of a node that restarted after the tick")
		} else {
			wantError(t, err, undecided, ErrTickTaken)
		}
	})
}

// The replies to a commit are lost. Only the replica itself knows that it never started the run.
func TestReplicaRetriesItsOwnUnconfirmedCommit(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		out := f.a.acquireOnly(t, tick)
		for _, n := range f.nodes.Nodes() {
			n.LoseReplies(1)
		}
		if f.a.commitOn(t, tick, out, 0, 1, 2) {
			t.Fatal("the commit succeeded without any reply")
		}
		time.Sleep(time.Second)
		f.b.mustLose(t, tick, taken)
		f.a.mustLose(t, tick, taken)
		f.a.Abandoned.add(out.Token, tick)
		f.a.mustWin(t, tick)
		f.b.mustLose(t, tick, taken)
	})
}

// Nodes do not vote for a tick that is not due yet. The replica waits as long as they say.
func TestEarlyClaimWaitsUntilDue(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		at := time.Now().Add(700 * time.Millisecond).Truncate(time.Millisecond)
		tick := tickAt(at)
		f.a.mustWin(t, tick)
		if early := time.Until(at); early > 0 {
			t.Errorf("got the tick %v before it was due", early)
		}
		f.b.mustLose(t, tick, taken)

		future := NewTick(time.Now().Add(5*time.Second), time.Now().Add(6*time.Second), 0)
		f.b.Now = func() time.Time { return future.At } // a clock that is 5 s ahead
		f.b.mustLose(t, future, tooEarly, redlock.ErrHeld)
	})
}

// In gocron issue 409 and robfig/cron issue 94, a timer fired early, so the job ran early and then
// again on time. Here a replica whose clock is a minute ahead is refused, and the tick runs once.
func TestClaimOneMinuteEarlyIsRefused(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now().Add(time.Minute))
		now := f.a.Now
		f.a.Now = func() time.Time { return now().Add(time.Minute) }
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := f.a.Claim(ctx, tick)
		wantError(t, err, tooEarly, redlock.ErrHeld)
		time.Sleep(time.Until(tick.At))
		winners := 0
		for _, c := range []*Claimer{f.a, f.b, f.c} {
			g, err := c.Claim(t.Context(), tick)
			if err != nil {
				wantError(t, err, taken, redlock.ErrNoQuorum)
				continue
			}
			winners++
			if err := g.Lock.Unlock(t.Context()); err != nil {
				t.Error(err)
			}
		}
		if winners != 1 {
			t.Errorf("got %d winners, want 1", winners)
		}
	})
}

func TestLaterTickDoesNotBlockEarlierOne(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		earlier, later := tickAt(time.Now().Add(-time.Second)), tickAt(time.Now())
		f.a.mustWin(t, later)
		f.b.mustWin(t, earlier)
	})
}

func TestClaimLockIsFreeDuringRun(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick, next := tickAt(time.Now()), tickAt(time.Now().Add(time.Second))
		running, err := f.a.Claim(t.Context(), tick)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		f.b.AllowOverlap = true
		began := time.Now()
		f.b.mustWin(t, next)
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("the claim during a run took %v, want at most 50ms", took)
		}
		// Without AllowOverlap the tick is skipped, and stays skipped after the run has ended.
		time.Sleep(time.Second)
		later := tickAt(time.Now())
		f.c.mustLose(t, later, taken, redlock.ErrNoQuorum)
		_ = running.Lock.Unlock(t.Context())
		f.b.mustLose(t, later, taken)
	})
}

func TestClaimAfterGraceIsTooLate(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		expired := NewTick(time.Now().Add(-31*time.Second), time.Now().Add(29*time.Second), 0)
		f.a.mustLose(t, expired, []error{ErrTickTooLate, redlock.ErrNoQuorum}, redlock.ErrHeld)
		// If the tick has a record, ErrTickTaken takes precedence.
		f.b.mustWin(t, tickAt(time.Now()))
		recorded := tickAt(time.Now().Truncate(time.Millisecond))
		f.b.mustWin(t, recorded)
		time.Sleep(40 * time.Second)
		f.a.mustLose(t, recorded, taken)
	})
}

// A node that refuses a claim may still receive the holder's commit. Replica a has the claim lock
// on nodes 0 and 2, and has committed on node 0. It loses its key there, so b gets nodes 0 and 1.
// But a's commit can still reach node 2.
func TestRefusingNodeMayStillGetCommit(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		f.nodes.Node(1).Cut()
		out := f.a.acquireOnly(t, tick)
		f.a.commitOn(t, tick, out, 0)
		f.a.Access.Engine.Release(quorum.Keys{Name: f.a.lockName(), Token: out.Token,
			TTL: time.Second, Nodes: 1 << 0}, 0)
		f.nodes.Node(1).Heal()
		time.Sleep(300 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if _, err := f.b.Claim(ctx, tick); err == nil {
			t.Error("b won while a's commit could still arrive")
		} else {
			wantError(t, err, undecided, ErrTickTaken)
		}
		if !f.a.commitOn(t, tick, out, 0, 2) {
			// Only node 2 confirms, because a's key on node 0 is gone. Its record there remains.
			time.Sleep(time.Second)
			f.b.mustLose(t, tick, taken, redlock.ErrNoQuorum)
		}
	})
}

func TestClaimReturnsWhenContextEnds(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		f.a.acquireOnly(t, tick)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err := f.b.Claim(ctx, tick)
		wantError(t, err, undecided)
		if took := time.Since(began); took > 101*time.Millisecond {
			t.Errorf("Claim returned after %v, want 100ms", took)
		}
	})
}

// The error must match ErrClosed even if the closing shows up as an error of the nodes.
func TestClaimOnClosedClient(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		if err := f.nodes.Close(); err != nil {
			t.Fatal(err)
		}
		for range 200 {
			_, err := f.a.Claim(t.Context(), tickAt(time.Now()))
			wantError(t, err, []error{ErrTickUndecided, redlock.ErrClosed}, redlock.ErrNoQuorum)
			if t.Failed() {
				return
			}
		}
	})
}

func TestTickIsUndecidedWithoutQuorum(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.nodes.Node(0).Stop()
		f.nodes.Node(1).Cut()
		tick := NewTick(time.Now(), time.Now().Add(time.Second), 0)
		began := time.Now()
		f.a.mustLose(t, tick, undecided, redlock.ErrHeld, ErrTickTaken)
		if took := time.Since(began); took < 500*time.Millisecond || took > time.Second {
			t.Errorf("gave up after %v, want shortly before the next tick", took)
		}
	})
}

func TestTicksSurviveFailureOfMinority(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.nodes.Node(0).Stop()
		tick := tickAt(time.Now())
		f.a.mustWin(t, tick)
		f.b.mustLose(t, tick, taken)
		f.nodes.Node(0).StartEmpty()
		time.Sleep(time.Second)
		tick = tickAt(time.Now())
		f.c.mustWin(t, tick)
		f.a.mustLose(t, tick, taken)
	})
}

// The winner still has the claim lock on all nodes, and has committed on a bare majority. The loser
// waits for the slow node's record, and so needs only one try.
func TestLoserFindsTickTakenInOneTry(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.b.mustWinNext(t) // completes the handshake with the nodes
		time.Sleep(time.Second)
		tick := tickAt(time.Now())
		f.a.commitOn(t, tick, f.a.acquireOnly(t, tick), 1, 2)
		f.nodes.Node(2).Delay(5 * time.Millisecond)
		wantError(t, f.b.try(t.Context(), tick, time.Now().Add(time.Second), yieldToRecord).err, taken)
	})
}
