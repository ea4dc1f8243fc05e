package main

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Each suite runs for a moment. The test asserts no timings.
func TestSuitesPrintTheirTables(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	libs := peers.All()
	const moment, idleCPU = 20 * time.Millisecond, "away|occasional|5 nodes|fsync"
	for suite, tc := range map[string]struct {
		run  run
		want string
	}{
		"locks":    {run{rounds: 2, duration: moment, only: idleCPU}, "fsync, 64 callers bare scripts"},
		"handoff":  {run{rounds: 1, duration: moment, only: "1+1"}, "1+1, 1-20 ms bsm/redislock"},
		"hot":      {run{duration: moment, only: " 100/s"}, "TryLock, 100/s quorumlock 2 "},
		"overload": {run{duration: moment, only: "3 replicas, 2s, load 4"}, "2s, load 4 redsync"},
		"election": {run{rounds: 5, policy: "volatile-lru"}, "20 quorumlock 0 0"},
		"burst":    {run{rounds: 1, jobs: 3, only: "1 ms"}, "3 jobs, 1 ms Scheduler "},
		"delay":    {run{rounds: 1, only: "20 jobs, 3"}, "20 jobs, 3 nodes NewScheduler 20 "},
		"restart":  {run{rounds: 1, duration: moment}, "redsync 1 "},
		"growth":   {run{jobs: 1, only: "lists"}, "Client.Lists, beside n clients 1"},
		"idle":     {run{duration: moment}, "service, with scrapes and RepeatUnfinished"},

		"connections": {run{duration: moment, only: "20 ms"}, "20 ms, 64 waiters quorumlock "},
	} {
		t.Run(suite, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			tc.run.libraries = libs
			err := tc.run.measure(t.Context(), suite, &out, io.Discard)
			words := strings.Join(strings.Fields(out.String()), " ")
			if (err != nil && !errors.Is(err, errNotStarted)) || !strings.Contains(words, tc.want) {
				t.Errorf("got %v and\n%s\nwant a table with %q", err, &out, tc.want)
			}
		})
	}
}

// This test is not parallel, because its goroutines would starve the other tests.
func TestOneBusyCaseIsSelected(t *testing.T) {
	redisproc.Require(t)
	var out strings.Builder
	r := run{rounds: 1, duration: time.Millisecond, only: "busy, 1 caller",
		onlyLibraries: "redsync$", libraries: peers.All()}
	err := r.measure(t.Context(), "locks", &out, io.Discard)
	if got := strings.Count(out.String(), "\n1 node"); err != nil || got != 2 {
		t.Errorf("got %v and\n%s\nwant the rows of quorumlock and redsync", err, &out)
	}
}

func TestBadFlagsAreNamed(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]error{
		`unknown suite "lock": use locks`: new(run).measure(t.Context(), "lock", nil, nil),
		"-for must be whole seconds":      (&run{duration: 7 * time.Second}).checkBurstInterval(),
		"-for must be at least 4s":        (&run{duration: time.Second}).checkDelayInterval(4),
		"must not be negative":            (&run{jobs: -1}).measure(t.Context(), "burst", nil, nil),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestRunsAreCountedByTick(t *testing.T) {
	t.Parallel()
	runs := newRunTally(3)
	runs.add(schedule.Tick{Job: "a"})
	runs.add(schedule.Tick{Job: "b"})
	runs.add(schedule.Tick{Job: "a"})
	if s := runs.summary(); s.missing != 1 || s.repeated != 1 || len(s.delays) != 2 {
		t.Errorf("got %+v, want 1 missing, 1 repeated and 2 delays", s)
	}
}

func TestARunCountsForTheLastTickOfItsCadence(t *testing.T) {
	t.Parallel()
	when := cadence{interval: 4 * time.Second, offset: 3 * time.Second}
	noon := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
	for second, want := range map[time.Duration]int{0: 59, 2: 59, 3: 3, 6: 3, 7: 7} {
		if got := when.lastTick(noon.Add(second * time.Second)); got.Second() != want {
			t.Errorf("at second %d: got %v, want second %d", second, got, want)
		}
	}
}

func TestABurstFailsUnlessEachJobStartsOnce(t *testing.T) {
	t.Parallel()
	once := burstTick{runs: runSummary{longest: time.Second}}
	if err := checkStarts([]burstTick{once, once}); err != nil {
		t.Error(err)
	}
	for _, runs := range []runSummary{{missing: 1}, {repeated: 1}} {
		if checkStarts([]burstTick{once, {runs: runs}}) == nil {
			t.Errorf("got no error for %+v", runs)
		}
	}
}

func TestAHookGainsNothingByLeavingJobsOut(t *testing.T) {
	t.Parallel()
	c := burstCase{interval: 2 * time.Second}
	ticks := []burstTick{{runs: runSummary{longest: time.Millisecond, missing: 999}}}
	if got := c.lastStarts(ticks).Median; got != c.interval {
		t.Errorf("got a last start after %v, want %v", got, c.interval)
	}
}

func TestElectionTallyCountsWinners(t *testing.T) {
	t.Parallel()
	var tally electionTally
	won, lost := attempt{}, attempt{err: redlock.ErrHeld}
	for _, attempts := range [][]attempt{{won, lost}, {lost, lost}, {won, won}, {lost, lost}} {
		tally.count(attempts)
	}
	if tally.noWinner != 2 || tally.severalWinners != 1 {
		t.Errorf("got %+v, want 2 elections without a winner and 1 with several", tally)
	}
}
