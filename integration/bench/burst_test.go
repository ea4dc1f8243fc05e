package main

import (
	"testing"
)

func TestRunsAreCountedByJobAndReplica(t *testing.T) {
	t.Parallel()
	runs := newRunTally(3, 3)
	runs.add(0, "a", 1)
	runs.add(0, "b", 5)
	runs.add(1, "a", 3)
	want := burstSample{last: 5, p50: 3, minRuns: 0, maxRuns: 2, missing: 1, repeated: 1}
	if got := runs.sample(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	select {
	case <-runs.complete:
		t.Error("complete, although job c has not run")
	default:
	}
	runs.add(2, "c", 4)
	runs.add(2, "c", 4)
	select {
	case <-runs.complete:
	default:
		t.Error("not complete, although all jobs have run")
	}
}

func TestCommandsAreCountedForWinnersAndLosers(t *testing.T) {
	t.Parallel()
	runs := newRunTally(3, 1)
	runs.add(1, "a", 0)
	replicas := make([]*burstReplica, 3)
	for i, n := range []int64{4, 30, 8} {
		replicas[i] = &burstReplica{}
		replicas[i].sent.commands.Store(n)
	}
	if winner, loser := runs.commandsPerReplica(replicas); winner != 30 || loser != 6 {
		t.Errorf("winner %v, loser %v; want 30 and 6", winner, loser)
	}
	runs.add(2, "a", 0)
	if winner, loser := runs.commandsPerReplica(replicas); winner != 19 || loser != 4 {
		t.Errorf("job ran twice: winner %v, loser %v; want 19 and 4", winner, loser)
	}
}
