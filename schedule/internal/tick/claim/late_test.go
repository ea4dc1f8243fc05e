package claim

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

func TestLateTickThatMeetsARunIsNotSkipped(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		if _, err := f.a.Claim(t.Context(), tickAt(time.Now())); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		missed := f.b.recordedTick(time.Now().Add(-time.Minute))
		late := f.b.ClaimLate(t.Context(), missed, CanWait)
		if late.Start(t.Context(), missed) != nil {
			t.Error("got a grant, want none during a run")
		}
		late.Release()
		if got, _ := f.b.history(t).TickAt(missed.At); got.Status == ledger.StatusSkipped {
			t.Error("the tick is skipped, want it left for a later catch-up run")
		}
	})
}

// The replica stalls until its claim has expired, so another one may start the tick.
func TestExpiredLateClaimNeitherPausesNorSkipsATick(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		ticks := []Tick{f.a.recordedTick(time.Now())}
		late := f.a.ClaimLate(t.Context(), ticks[0], CanWait)
		time.Sleep(2 * time.Second)
		if late.ClosePaused(t.Context(), ticks) {
			t.Error("ClosePaused: got true, want false")
		}
		skipped := func(time.Time, error) { t.Error("got a report of a skipped tick, want none") }
		if late.CloseSkipped(t.Context(), ticks, skipped) {
			t.Error("CloseSkipped: got true, want false")
		}
		time.Sleep(time.Second)
		f.b.mustWin(t, ticks[0])
	})
}

// The stall counts as one slow round, which is longer than any claim lock can be.
func TestReplicaStartsTicksAfterAStallInALateClaim(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		late := f.a.ClaimLate(t.Context(), tick, CanWait)
		time.Sleep(2 * f.a.maxClaimTTL())
		late.CloseMissed(t.Context(), []Tick{tick})
		late.Release()
		f.a.mustWinNext(t)
	})
}

func TestSkippedTicksBeyondTheHistoryAreNotCountedAsUndone(t *testing.T) {
	withNetwork(t, func(n *network) {
		c := n.replica(ms, ms, ms)
		var ticks []Tick
		for age := ledger.MaxTicks; age >= 0; age-- {
			ticks = append(ticks, tickAt(time.Now().Add(-time.Duration(age)*100*ms)))
		}
		late := c.ClaimLate(n.Context(), ticks[ledger.MaxTicks], CanWait)
		if !late.CloseSkipped(n.Context(), ticks, func(time.Time, error) {}) {
			n.Fatal("the ticks were not closed")
		}
		time.Sleep(time.Second)
		if got := n.nodes[0].Count("unrecorded"); got > 0 {
			n.Errorf("got %d writes that count undone ticks, want none", got)
		}
	})
}
