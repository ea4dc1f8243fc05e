package main

import (
	"context"
	"maps"
	"sync"
	"testing"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// wantGocronContinued checks that the release's unfinished runs under NewScheduler are repeated
// once, and that its other runs keep their results.
func (s *stored) wantGocronContinued(ctx context.Context, t *testing.T, client *redlock.Client) {
	t.Helper()
	if s.GocronTick.IsZero() { // NewScheduler stored no results before v0.10.0
		return
	}
	var mu sync.Mutex // guards runs
	runs := map[string]int{}
	count := func(ctx context.Context) error {
		tick, _ := schedule.TickFromContext(ctx)
		mu.Lock()
		defer mu.Unlock()
		runs[tick.Job]++
		return nil
	}
	scheduler, err := startGocron(client, s.GocronTick, tasks{succeededJob: count, failedJob: count,
		reportedJob: count, interruptedJob: count, crashedJob: count})
	must(t, err)
	for _, want := range []struct {
		job     string
		fate    schedule.Fate
		attempt int
	}{
		{interruptedJob, schedule.FateSucceeded, 2}, {crashedJob, schedule.FateSucceeded, 2},
		{succeededJob, schedule.FateSucceeded, 1}, {failedJob, schedule.FateFailed, 1},
		{reportedJob, schedule.FateFailed, 1},
	} {
		must(t, awaitTick(ctx, client, want.job, func(r schedule.TickRecord) bool {
			return r.Tick.At.Equal(s.GocronTick) && r.Fate == want.fate && r.Tick.Attempt == want.attempt
		}))
	}
	must(t, scheduler.Shutdown())
	if want := map[string]int{interruptedJob: 1, crashedJob: 1}; !maps.Equal(runs, want) {
		t.Errorf("the gocron program made the runs %v, want %v", runs, want)
	}
}
