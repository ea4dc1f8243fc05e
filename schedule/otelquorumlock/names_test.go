package otelquorumlock_test

import (
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/schedule"
)

func TestNoTwoJobsShareASeries(t *testing.T) {
	t.Parallel()
	inBubble(t, func(r *rig) {
		names := []string{"report", `"report"`, "\xff", "\xfe", "\uFFFD", `"\xff"`}
		for _, name := range names {
			r.telemetry.Ticks().Started(schedule.TickEvent{Tick: schedule.Tick{Job: name}})
		}
		r.want(series{"tick.active{job.name=report}": 1, `tick.active{job.name="report"}`: 1})
		for key, runs := range r.collect() {
			if strings.HasPrefix(key, "tick.active") && runs != 1 {
				t.Errorf("got %v runs in %q, want 1", runs, key)
			}
		}
	})
}
