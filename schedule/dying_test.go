package schedule

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
)

// If a winner dies before its commit, another replica runs the tick within Grace, whatever the
// winner held. The test cuts it off from all nodes at every moment of its claim.
func TestAWinnerThatDiesAtAnyMoment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		time.Sleep(90 * second)
		got, taken := 0, 0
		for cut := time.Duration(0); cut < 8*time.Millisecond; cut += 100 * time.Microsecond {
			dying := f.client("a", 0)
			access := bridge.Open(dying)
			a := &claimer{access: access, job: "job", turns: newTurns(access.NodeTimeout),
				now: func() time.Time { return access.Clock.Now().Time() }}
			b := f.claimer("b", "job")
			d := tickAt(time.Now())
			done := make(chan struct{})
			go func() {
				defer close(done)
				_, _ = a.claim(t.Context(), d)
			}()
			time.Sleep(cut)
			for _, n := range f.nodes.Nodes() {
				n.Cut(dying)
			}
			g, err := b.claim(t.Context(), d)
			switch {
			case err == nil:
				got++
				_ = g.lock.Unlock(t.Context())
			case errors.Is(err, ErrTickTaken) && !strings.Contains(err.Error(), "passed over"):
				taken++ // the commit was on its way
			default:
				t.Errorf("cut off %v into its claim: another got %v, want the tick", cut, err)
			}
			<-done
			time.Sleep(15 * second) // until all that a may have held has ended
			_ = dying.Close()       // else each goes on looking for its nodes
		}
		if got < 15 || taken == 0 {
			t.Errorf("of the deaths %d were before the commit, %d after it", got, taken)
		}
	})
}
