package ledger

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

func TestHasStaleRecord(t *testing.T) {
	t.Parallel()
	const minute = 60_000
	tick := func(at int64, outcome string, took time.Duration) script.Tick {
		token := uint64(at * minute * 1000)
		return script.Tick{At: at * minute, Record: script.TickRecord{Fencing: token,
			State: script.StateOnce},
			Result: script.RunResult{Fencing: token, Outcome: outcome, Took: took}}
	}
	ran := func(at int64) script.Tick { return tick(at, script.OutcomeOK, 0) }
	open, retry := tick(1, "", 0), tick(1, script.OutcomeTry, 0)
	retry.Result.Fencing = ran(4).Result.Fencing
	restarted := &script.Job{Since: 10 * time.Minute}
	for name, c := range map[string]struct {
		ticks []script.Tick
		want  bool
	}{
		"two later runs, well apart":    {[]script.Tick{open, ran(2), ran(5)}, true},
		"there is no record":            {[]script.Tick{ran(2), ran(5)}, false},
		"no later run":                  {[]script.Tick{open}, false},
		"it may have ended just before": {[]script.Tick{open, ran(8), ran(9)}, false},
		"one was skipped": {[]script.Tick{open, tick(2, script.OutcomeSkip, 0),
			ran(5)}, false},
		"one came after the restart":       {[]script.Tick{open, ran(2), ran(11)}, false},
		"one came before its last attempt": {[]script.Tick{retry, ran(2), ran(5)}, false},
		"its next attempt had to wait": {[]script.Tick{open,
			tick(2, script.OutcomeOK, 2*time.Minute), ran(5)}, false},
	} {
		if got := snapshotOf(&script.Job{Ticks: c.ticks}, restarted,
			restarted).HasStaleRecord(minute); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
