package nodetest

import (
	"fmt"

	"github.com/quorumlock/quorumlock/internal/script"
)

// storeOutcomes stores ticks at times 1, 2, ... with these outcomes or record states, followed by
// skipped ticks from time 100 on.
func (f *fixture) storeOutcomes(outcomes ...string) {
	fields := map[string]string{"plan": "7 " + storedSchedule(8).String()}
	for i, outcome := range outcomes {
		if outcome == script.StateMiss || outcome == script.StateOnce {
			fields[fmt.Sprint("t", i+1)] = "1 " + outcome + " x"
			continue
		}
		result := failedRun("x", 1)
		result.Outcome = outcome
		fields[fmt.Sprint("e", i+1)] = result.String()
	}
	for at := 100; at < 140; at++ {
		fields[fmt.Sprint("t", at)] = "1 skip x"
	}
	f.Data.SetHash(f.keys.Register, fields, week)
}

// wantOlder checks which ticks before time 100 appear in the reply of ticks.lua.
func (f *fixture) wantOlder(newest int, further, want string) {
	f.Helper()
	job, err := script.ParseTicks(f.text(ticksWith(f.keys, newest, further)))
	var got []int64
	for _, t := range job.Ticks {
		if t.At < 100 {
			got = append(got, t.At)
		}
	}
	if err != nil || fmt.Sprint(got) != want {
		f.Errorf("ticks(%d, %q): got %v, %v; want %s", newest, further, got, err, want)
	}
}
