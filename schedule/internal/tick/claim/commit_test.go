package claim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// If a replica dies before its commit, another one runs the tick within Grace, whichever locks the
// first one held. The test cuts the replica off from all nodes at every step of its claim.
func TestWinnerDiesAtAnyMoment(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		beforeCommit, afterCommit := 0, 0
		for cut := time.Duration(0); cut < 8*time.Millisecond; cut += 100 * time.Microsecond {
			client := f.client(t, "a")
			dying, other := newClaimer(client), newClaimer(f.client(t, "b"))
			tick := tickAt(time.Now())
			done := make(chan struct{})
			go func() {
				defer close(done)
				_, _ = dying.Claim(t.Context(), tick)
			}()
			time.Sleep(cut)
			for _, n := range f.nodes.Nodes() {
				n.Cut(client)
			}
			g, err := other.Claim(t.Context(), tick)
			switch {
			case err == nil:
				beforeCommit++
				_ = g.Lock.Unlock(t.Context())
			case errors.Is(err, ErrTickTaken) && !strings.Contains(err.Error(), "skipped"):
				afterCommit++ // the commit was already in flight
			default:
				t.Errorf("cut off after %v: the other replica got %v, want the tick", cut, err)
			}
			<-done
			time.Sleep(15 * time.Second) // let the dead replica's locks expire
			_ = client.Close()           // stop its reconnection attempts
		}
		if beforeCommit < 15 || afterCommit == 0 {
			t.Errorf("got %d deaths before the commit and %d after it, want at least 15 and 1",
				beforeCommit, afterCommit)
		}
	})
}

// If the run lock gets no quorum, the tick is retried and not skipped.
func TestRunLockWithoutQuorumIsRetried(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tries := 0
		f.a.beforeRunLock(func() error {
			if tries++; tries == 1 {
				return redlock.ErrNoQuorum
			}
			return nil
		})
		tick := tickAt(time.Now())
		f.a.mustWin(t, tick)
		if tries != 2 {
			t.Errorf("got %d tries for the run lock, want 2", tries)
		}
		f.b.mustLose(t, tick, taken)
	})
}

// The Claimer has no WaitForRun, as for a gocron job in singleton mode with LimitModeWait.
func TestTickThatWaitsForARunStartsAfterThatRun(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		previous, err := f.a.Claim(t.Context(), tickAt(time.Now()))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		tick := tickAt(time.Now())
		tick.WaitsForRun = true
		f.b.mustLose(t, tick, []error{ErrTickWaits}, ErrTickOverlap)
		time.Sleep(5 * time.Second)
		_ = previous.Lock.Unlock(t.Context())
		f.b.mustWin(t, tick)
	})
}

// If no other claim came in between, the tick starts late, even after the next one was due.
func TestStalledReplicaStartsUnlessOvertaken(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.a.stallOnce(5*time.Second, func() {})
		tick := NewTick(time.Now(), time.Now().Add(time.Second), 0)
		if g := f.a.mustWin(t, tick); g.Took < 5*time.Second {
			t.Errorf("the claim took %v, want at least the stall of 5s", g.Took)
		}
		f.b.mustLose(t, tick, taken)
	})
}

// A manual run starts between the commit of a tick and its run, or the other way around.
func TestLaterRunHasLargerToken(t *testing.T) {
	runManual := func(t *testing.T, c *Claimer) *Grant {
		g, err := c.claimManual(t)
		if err != nil {
			t.Fatal(err)
		}
		_ = g.Lock.Unlock(t.Context())
		return g
	}
	runTick := func(t *testing.T, c *Claimer) *Grant { return c.mustWin(t, tickAt(time.Now())) }
	for name, c := range map[string]struct {
		first, second func(*testing.T, *Claimer) *Grant
	}{
		"a tick after a manual run": {runManual, runTick},
		"a manual run after a tick": {runTick, runManual},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(t *testing.T, f *fixture) {
				var first *Grant
				f.a.stallOnce(5*time.Second, func() { first = c.first(t, f.b) })
				if second := c.second(t, f.a); second.Fencing <= first.Fencing {
					t.Errorf("got token %d, want more than %d", second.Fencing, first.Fencing)
				}
			})
		})
	}
}

// A recordingNode records the script names of each batch.
type recordingNode struct {
	redisnode.Node
	mu      sync.Mutex // guards batches
	batches []string
}

func (n *recordingNode) Exec(ctx context.Context, batch *redisnode.Batch) error {
	var scripts []string
	for _, call := range batch.Calls {
		scripts = append(scripts, call.Command.Script.Name)
	}
	n.mu.Lock()
	n.batches = append(n.batches, strings.Join(scripts, " "))
	n.mu.Unlock()
	return n.Node.Exec(ctx, batch)
}

// releases returns the batches that contain a release.
func (n *recordingNode) releases() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.batches), func(batch string) bool {
		return !strings.Contains(batch, "release")
	})
}

// After a very short run, the claim lock and the run lock are released in one batch. Otherwise the
// claim lock is released by itself.
func TestClaimLockReleaseIsBatched(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		allowOverlap         bool
		nodeTimeout, runTime time.Duration
		want                 []string
	}{
		{true, 0, time.Microsecond, []string{"release"}}, // the process may exit after the run
		{false, 0, 4 * time.Millisecond, []string{"release release"}},
		{false, 0, 6 * time.Millisecond, []string{"release", "release"}},
		{false, 8 * time.Millisecond, 2 * time.Millisecond, []string{"release", "release"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &recordingNode{Node: fakenode.New("node:6379").Link()}
			client := clientOn(t,
				redlock.Config{NodeTimeout: c.nodeTimeout, DisableRestartGuard: true}, node)
			defer client.Close()
			claimer := newClaimer(client)
			claimer.AllowOverlap = c.allowOverlap
			g, err := claimer.Claim(t.Context(), tickAt(time.Now()))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(c.runTime)
			if g.Lock != nil {
				if err := g.Lock.Unlock(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if got := node.releases(); !slices.Equal(got, c.want) {
				t.Errorf("%+v: got batches %q", c, got)
			}
		})
	}
}

// The first try gets no run lock, and the replica begins to stop during the second.
func TestStoppingReplicaKeepsTheGrantOfItsSecondCommit(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		tries := 0
		f.a.beforeRunLock(func() error {
			if tries++; tries == 1 {
				return redlock.ErrNoQuorum
			}
			stop()
			return nil
		})
		if _, err := f.a.Claim(ctx, tickAt(time.Now())); err != nil {
			t.Errorf("got %v, want the tick", err)
		}
	})
}

func TestClientThatClosesBeforeTheRunLockDoesNotBlameTheNodes(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		client := f.client(t, "closing")
		c := newClaimer(client)
		c.beforeRunLock(client.Close)
		closed := []error{ErrTickUndecided, redlock.ErrClosed}
		c.mustLose(t, tickAt(time.Now()), closed, redlock.ErrNoQuorum)
	})
}

// Replica a has abandoned its commit, and b has started a second attempt, which node 2 has missed.
// Node 1 then loses its data.
func TestAbandonedTickDoesNotStartAgainAfterAFurtherAttempt(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.a.MaxAttempts, f.b.MaxAttempts = 2, 2
		tick := tickAt(time.Now())
		out := f.a.acquireOnly(t, tick)
		f.a.commitOn(t, tick, out, 0, 1, 2)
		f.a.Abandoned.add(out.Token, tick)
		time.Sleep(MinAttemptDelay)
		second := tick
		second.Retry = ledger.NextAttempt{Number: 2, Nodes: 0b011}
		late := f.b.ClaimLate(t.Context(), second, CanWait)
		time.Sleep(10 * ms) // for the last node's vote
		_ = late.Start(t.Context(), second).Lock.Unlock(t.Context())
		late.Release()
		f.nodes.Node(1).StartEmpty()
		time.Sleep(12 * time.Second)
		tick.MaxClaimTime = time.Second
		if _, err := f.a.Claim(t.Context(), tick); err == nil {
			t.Error("got a third start of the tick, want none")
		}
	})
}
