package claim

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

const ms = time.Millisecond

// delay gives all nodes a round trip.
func (f *fixture) delay(trip time.Duration) {
	for _, n := range f.nodes.Nodes() {
		n.Delay(trip)
	}
}

// connect completes the handshakes of all replicas, and leaves the job's locks free.
func (f *fixture) connect(t *testing.T) {
	t.Helper()
	for _, c := range []*Claimer{f.a, f.b, f.c} {
		c.mustWinNext(t)
	}
	time.Sleep(time.Second)
}

// A replica that dies during a claim blocks the job for the TTL.
func TestClaimTTLIsLongOnlyWhileNodesAreSlow(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		wantTTL := func(grace, want time.Duration) {
			t.Helper()
			if got := f.a.claimTTL(baseTTL(grace)); got != want {
				t.Errorf("with a Grace of %v: got the TTL %v, want %v", grace, got, want)
			}
		}
		f.connect(t)
		wantTTL(time.Second, 250*ms)
		wantTTL(time.Hour, time.Second)
		f.delay(2 * time.Second)
		f.a.mustWinNext(t)
		f.delay(ms)
		time.Sleep(10 * time.Second)
		f.a.mustWinNext(t)
		wantTTL(time.Second, 4*f.a.Access.NodeTimeout)
		time.Sleep(paceMemory)
		f.a.mustWinNext(t)
		wantTTL(time.Second, 250*ms)
	})
}

func TestAnOldRoundLengthensAClaimOnlyIfTheNodesAreStillSlow(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		const slow = 700 * ms
		f.connect(t)
		f.delay(slow)
		f.a.mustWinNext(t)
		time.Sleep(2 * paceMemory)
		for trip, want := range map[time.Duration]time.Duration{
			slow: roundsPerTTL * slow,
			ms:   maxBaseTTL,
		} {
			f.delay(trip)
			if _, err := f.a.Access.Engine.Inspect(t.Context(), "any request"); err != nil {
				t.Fatal(err)
			}
			if got := f.a.claimTTL(maxBaseTTL); got != want {
				t.Errorf("at a round trip of %v: got the TTL %v, want %v", trip, got, want)
			}
		}
	})
}

// The claim lock of the first try expires before a commit could return.
func TestShortGraceSurvivesTheOnsetOfSlowness(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.connect(t)
		f.delay(300 * ms)
		f.a.mustWin(t, NewTick(time.Now(), time.Now().Add(time.Second), 0))
	})
}

// A replica that died has left its key on one node, so the two nodes that answer disagree.
func TestSilentNodeDoesNotProlongASplitVote(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		client, err := f.nodes.Client(redlock.Config{Identity: "d", NodeTimeout: 2 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		patient := newClaimer(client)
		f.connect(t)
		patient.mustWinNext(t)
		time.Sleep(time.Second)
		out := f.a.acquireOnly(t, tickAt(time.Now()))
		f.a.Access.Engine.Release(quorum.Keys{Name: f.a.lockName(), Token: out.Token,
			TTL: time.Second, Nodes: 0b110}, 0)
		time.Sleep(900 * ms)
		f.nodes.Node(2).Cut()
		patient.mustWin(t, NewTick(time.Now(), time.Now().Add(time.Second), 0))
	})
}

func TestLateClaimOutlastsItsCommitOnSlowNodes(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.connect(t)
		f.delay(600 * ms)
		tick := tickAt(time.Now())
		late := f.a.ClaimLate(t.Context(), tick, CanWait)
		if late == nil || !late.CloseMissed(t.Context(), []Tick{tick}) {
			t.Fatal("the tick was not closed, want it closed by the first late claim")
		}
		late.Release()
	})
}

// With a long NodeTimeout, the read of a scan can wait that long for one slow node.
func TestLateClaimOutlastsASlowReadOnItsSecondTry(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		for _, want := range []bool{false, true} {
			late := f.a.ClaimLate(t.Context(), tick, CanWait)
			time.Sleep(2 * time.Second)
			if got := late.CloseMissed(t.Context(), []Tick{tick}); got != want {
				t.Errorf("CloseMissed: got %v, want %v", got, want)
			}
			late.Release()
		}
	})
}

func TestOnlyAnUrgentLateClaimWaitsForTheLock(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.connect(t)
		tick := tickAt(time.Now())
		f.a.acquireOnly(t, tick)
		f.delay(200 * ms)
		if f.b.ClaimLate(t.Context(), tick, CanWait) != nil {
			t.Fatal("got a late claim, want none while another replica has the lock")
		}
		if f.b.ClaimLate(t.Context(), tick, Urgent) == nil {
			t.Error("got no urgent late claim, want one once the lock is free")
		}
	})
}

func TestOnTimeClaimDoesNotDelayALateClaim(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		const trip = 100 * ms
		f.connect(t)
		f.delay(trip)
		past := tickAt(time.Now().Add(-time.Second))
		late := f.a.ClaimLate(t.Context(), past, CanWait)
		claimed := make(chan error)
		go func() {
			_, err := f.a.Claim(t.Context(), tickAt(time.Now()))
			claimed <- err
		}()
		time.Sleep(ms)
		sentAt := time.Now()
		if !late.CloseMissed(t.Context(), []Tick{past}) || time.Since(sentAt) > trip {
			t.Errorf("the commit failed or took %v, want one round trip", time.Since(sentAt))
		}
		late.Release()
		if err := <-claimed; err != nil {
			t.Errorf("got %v, want the tick after the late claim", err)
		}
	})
}
