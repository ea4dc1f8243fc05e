package claim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/window"
)

func TestAwaitBurstYieldsWhileTicksArrive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const waves = 5
		yields := 0
		awaitBurst(time.Now().Add(time.Minute), func() {
			if yields++; yields <= waves {
				arrivals.Add(initialClaims + 1)
			}
		})
		if yields <= waves { // ticks of parallel tests can cause additional yields
			t.Errorf("got %d yields, want more than %d", yields, waves)
		}
	})
}

func TestAwaitBurstIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for left, limit := range map[time.Duration]time.Duration{
			400 * time.Millisecond: 100 * time.Millisecond, time.Minute: maxBurstWait,
		} {
			began := time.Now()
			awaitBurst(began.Add(left), func() {
				arrivals.Add(initialClaims + 1)
				time.Sleep(10 * time.Millisecond)
				if took := time.Since(began); took > limit {
					t.Fatalf("with %v left: still waiting after %v, want at most %v", left, took, limit)
				}
			})
		}
	})
}

// With thousands of jobs, two replicas always collide on some of them. That says little about how
// many claims the nodes can answer, so only timeouts halve the window.
func TestCollisionDoesNotHalveWindow(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		f.a.acquireOnly(t, tick)
		wantFeedback := func(want window.Result) {
			t.Helper()
			r := f.b.try(t.Context(), tick, time.Now().Add(time.Second), yieldToRecord)
			if got := r.feedback(); got != want {
				t.Errorf("%v: got feedback %d, want %d", r.err, got, want)
			}
		}
		wantFeedback(window.Collided)
		for i, n := range f.nodes.Nodes() {
			n.Cut()
			if i == 0 { // one unreachable node does not fail a claim
				wantFeedback(window.Collided)
			}
		}
		wantFeedback(window.TimedOut)
	})
}
