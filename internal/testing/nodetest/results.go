package nodetest

import (
	"fmt"

	"github.com/quorumlock/quorumlock/internal/script"
)

// skippedAfter stores ticks at 1, 2, ... with these outcomes or marks, and skipped ticks from 100 on.
func (a *asker) skippedAfter(outcomes ...string) {
	fields := map[string]string{"plan": "7 " + plan(8).String()}
	for i, outcome := range outcomes {
		if outcome == script.StateMiss || outcome == script.StateOnce {
			fields[fmt.Sprint("t", i+1)] = "1 " + outcome + " x"
			continue
		}
		course := courseOf("x", 1)
		course.Outcome = outcome
		fields[fmt.Sprint("e", i+1)] = course.String()
	}
	for at := 100; at < 140; at++ {
		fields[fmt.Sprint("t", at)] = "1 skip x"
	}
	a.Data.SetHash(a.keys.Register, fields, week)
}

// wantOlder checks which ticks before 100 ticks.lua lists.
func (a *asker) wantOlder(newest int, further, want string) {
	a.Helper()
	job, err := script.ParseTicks(a.text(ticksWith(a.keys, newest, further)))
	var got []int64
	for _, t := range job.Ticks {
		if t.At < 100 {
			got = append(got, t.At)
		}
	}
	if err != nil || fmt.Sprint(got) != want {
		a.Errorf("ticks(%d, %q): got %v, %v; want %s", newest, further, got, err, want)
	}
}
