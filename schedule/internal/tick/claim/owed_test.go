package claim

import (
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

func (c *Claimer) wantOwedTickTaken(t *testing.T, tick Tick) {
	t.Helper()
	const late = false
	_, err := c.ClaimOwed(t.Context(), tick, 1, ledger.Runs{}, late)
	if !errors.Is(err, ErrTickTaken) {
		t.Errorf("got %v, want ErrTickTaken", err)
	}
}

// The replica has not heard of the pause before its claim.
func TestOwedTickDoesNotStartDuringAPause(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		pause := jobscript.Control{Version: time.Now().UnixMicro(), Since: time.Now().UnixMilli(),
			Kind: jobscript.ControlPause, Job: "job"}
		if _, err := f.b.Access.Store.WriteControls(t.Context(), pause); err != nil {
			t.Fatal(err)
		}
		f.a.wantOwedTickTaken(t, tickAt(time.Now()))
	})
}

// Another replica has run the tick since this one loaded the checkpoint.
func TestOwedTickWithARecordDoesNotStartIfItsRunsCannotBeRead(t *testing.T) {
	withNetwork(t, func(n *network) {
		first, second := n.replica(ms, ms, ms), n.replica(ms, ms, ms)
		tick := tickAt(time.Now())
		first.mustWin(n.T, tick)
		n.refuse("ticks")
		second.wantOwedTickTaken(n.T, tick)
	})
}
