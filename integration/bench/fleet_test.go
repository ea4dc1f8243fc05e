package main

import (
	"slices"
	"testing"
	"time"
)

func TestFleetJobsAreDueTogetherOrSpread(t *testing.T) {
	t.Parallel()
	first := time.Unix(58, 0).UTC()
	for f, want := range map[fleetCase]string{
		{period: time.Minute}:                   "58-59/60 * * * * *",
		{period: time.Minute, spread: true}:     "1-59/60 * * * * *",
		{period: 5 * time.Second}:               "3-59/5 * * * * *",
		{period: 5 * time.Second, spread: true}: "1-59/5 * * * * *",
	} {
		if got := f.crontab(first, 3); got != want {
			t.Errorf("%+v: got %q, want %q", f, got, want)
		}
	}
}

func TestFleetFiguresArePerTick(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	results := []fleetResult{{
		runSummary{p50: ms, p99: 2 * ms, longest: 5 * ms, runs: 8, maxRuns: 4, missing: 3, repeated: 1},
		traffic{scriptCalls: 55, messages: 70, cpuTime: 120 * ms, serverCPU: 200 * ms},
	}}
	want := []string{"1", "1.0000 ms", "2.0000 ms", "5.0000 ms", "5.5", "7.0", "50.0 %", "3", "1",
		"3.0000 ms", "4.0000 ms"}
	if got := (fleetCase{replicas: 4, jobs: 10}).table(results).Rows[0]; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
