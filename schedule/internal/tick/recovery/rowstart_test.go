package recovery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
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

// A row has a Since of 00:30, and the nodes have known its hourly schedule since 03:10. If 01:00
// ran before then, the row had other times, and 02:00 may not have been one of them.
func TestRowReachesBackUnlessItHadOtherTimes(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		tick        ledger.TickStatus
		reachesBack bool
	}{
		"it ran":    {ledger.TickStatus{Status: ledger.StatusDone}, false},
		"it failed": {ledger.TickStatus{Status: ledger.StatusFailed}, false},
		"an operator asked for it": {
			ledger.TickStatus{Status: ledger.StatusDone, Rerun: true}, true},
	} {
		playAs(t, name, func(s *scene) {
			r := s.at("03:10").replica(options{row: &Row{Since: at("00:30")}})
			row.tick.At = at("01:00")
			row.tick.Began = at("01:05")
			row.tick.Token = uint64(row.tick.Began.UnixMicro())
			history := func() ledger.JobHistory {
				return ledger.JobHistory{Ticks: []ledger.TickStatus{row.tick}}
			}
			if got := r.rowStart(history, at("03:10")); got.Before(at("02:00")) != row.reachesBack {
				s.Errorf("got ticks after %v, want 02:00 among them: %t", got, row.reachesBack)
			}
		})
	}
}

// A replica starts at 01:00:05, and decides whether to run a row's tick of 01:00.
func TestRowOwesATickThatTheNodesShowAsOpen(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		before func(*scene, *replica)
		owes   bool
	}{
		"it has run":           {func(_ *scene, r *replica) { r.run("01:00") }, false},
		"a manual run follows": {func(_ *scene, r *replica) { r.finish(r.runNow()) }, true},
		"it has run, but no node answers": {func(s *scene, r *replica) {
			r.run("01:00")
			for _, node := range s.nodes.Nodes() {
				node.Stop()
			}
		}, false},
	} {
		playAs(t, name, func(s *scene) {
			r := s.at("01:00:05").replica(options{row: &Row{Since: at("00:30")}})
			row.before(s, r)
			if got := r.RowOwes(s.Context(), at("01:00")); got != row.owes {
				s.Errorf("got owes %t, want %t", got, row.owes)
			}
		})
	}
}
