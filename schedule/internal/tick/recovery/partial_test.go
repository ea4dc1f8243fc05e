package recovery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// After a node restarts, only the replica that began a report can decide its tick. So the tick must
// not wait for a catch-up run, although the later missed ticks are gone and one would be allowed.
func TestReportThatReachedOneNodeIsFinished(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		j, _ := newHourlyJob(t, redlocktest.Start(t, 3), "replica")
		j.policy.catchUp = CatchUp{Last: 2, Within: 24 * time.Hour}
		first, second := time.Now().Add(-3*time.Hour), time.Now().Add(-2*time.Hour)
		ticks := []pastTick{{Tick: j.Ticks.Tick(first, second)},
			{Tick: j.Ticks.Tick(second, time.Now())}}
		report := jobscript.Tick{At: first.UnixMilli(),
			Record: jobscript.TickRecord{State: jobscript.StateMiss, Owner: "owner", Fencing: 1}}
		r := ledger.NewSnapshot([]*jobscript.Job{{Ticks: []jobscript.Tick{report}}, {}, {}})
		b := j.classify(r, allNodes, ticks, time.Now())
		if len(b.missed) != 1 || !b.missed[0].At.Equal(first) || len(b.toRun) != 1 {
			t.Errorf("got %d ticks to report and %d to catch up, want the first and the second",
				len(b.missed), len(b.toRun))
		}
	})
}
