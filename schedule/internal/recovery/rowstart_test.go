package recovery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// A replica with a slow clock has just run the newest tick of a row that no replica knew before.
func TestRowReachesBackWhateverTheTokenSays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		j, _ := newHourlyJob(t, redlocktest.Start(t, 3), "replica")
		tick, known := time.Now(), time.Now().Add(10*time.Second)
		j.Row = &Row{Since: tick.Add(-3 * time.Hour)}
		history := func() ledger.JobHistory {
			return ledger.JobHistory{Ticks: []ledger.TickStatus{{At: tick, Status: ledger.StatusDone,
				Began: known, Token: uint64(known.Add(-5 * time.Second).UnixMicro())}}}
		}
		if got := j.rowStart(history, known); !got.Before(j.Row.Since) {
			t.Errorf("got ticks after %v, want them from %v", got, j.Row.Since)
		}
	})
}
