package ticksim

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

func TestMain(m *testing.M) { seeded.Main(m) }

// seedsOf returns which seeds to run. many is their default number, except under -short.
func seedsOf(t *testing.T, many uint64) (first, seeds uint64) {
	t.Helper()
	return seeded.Range(t, long.Size(many, 1))
}

// wholeDays reports whether to simulate whole days instead of 90 minutes.
func wholeDays() bool { return os.Getenv("QUORUMLOCK_TICK_DAYS") != "" }

// variables returns the environment variables that select the scenario.
func (sc *scenario) variables() string {
	if sc.length > shortLength {
		return fmt.Sprintf("QUORUMLOCK_SEED=%d QUORUMLOCK_TICK_DAYS=1", sc.seed)
	}
	return fmt.Sprintf("QUORUMLOCK_SEED=%d", sc.seed)
}

// describe returns the parameters of the scenario.
func (sc *scenario) describe() string {
	if sc.mix != nil {
		return fmt.Sprintf("%+v", *sc.mix)
	}
	if sc.restarts != nil {
		return fmt.Sprintf("%s (%d nodes, %d replicas)", sc.restarts.name, sc.nodes, sc.replicas)
	}
	return fmt.Sprintf("%+v", *sc)
}

// TestTicks checks the guarantees under random faults. By default it simulates 90 minutes around
// both clock changes, with 10 seeds. seeded.Range says how to select others.
// QUORUMLOCK_TICK_DAYS=1 simulates a whole day for each seed. Even and odd seeds then have
// different clock changes.
//
// For many seeds, it is fastest to start one process per core, each with GOMAXPROCS=1.
func TestTicks(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 10)
	var scenarios []*scenario
	for i := range seeds {
		seed := first + i
		if wholeDays() {
			scenarios = append(scenarios, newScenario(seed, noonsBeforeClockChange[seed%2]))
			continue
		}
		for _, noon := range noonsBeforeClockChange[:long.Size(2, 1)] {
			sc := newScenario(seed, noon)
			sc.shorten()
			scenarios = append(scenarios, sc)
		}
	}
	got := simulateAll(t, scenarios)
	if len(scenarios) < 20 && !wholeDays() {
		return // each simulation was checked, but the rates below need more ticks
	}
	if got.cutShare() < 0.05 {
		t.Errorf("%.1f %% of the claims were cut off before their commit, want 5 %%", 100*got.cutShare())
	}
	if len(scenarios) >= 20 && (got.caughtUp.Load() == 0 || got.attempts.Load() == 0 ||
		got.reported.Load() == 0) {
		t.Error("want ticks that were caught up, were retried, and were reported")
	}
	limit := 0.01
	if due := got.due.Load(); len(scenarios) < 20 { // chance can take a few seeds above the share
		limit = float64(seeded.Cap(limit, uint64(due))+1) / float64(due)
	}
	if got.missedShare() >= limit {
		t.Errorf("%.2f %% of the ticks did not run, want less than %.2f %%", 100*got.missedShare(),
			100*limit)
	}
}

// Without faults no tick is missed, however skewed the replicas' clocks are.
func TestTicksWithoutFaults(t *testing.T) {
	t.Parallel()
	long.Test(t)
	var scenarios []*scenario
	for i, noon := range noonsBeforeClockChange {
		sc := newScenario(uint64(i+1), noon)
		sc.faultFree = true
		if !wholeDays() {
			sc.shorten()
		}
		scenarios = append(scenarios, sc)
	}
	if got := simulateAll(t, scenarios); got.missed.Load() != 0 {
		t.Errorf("%d ticks did not run, want none", got.missed.Load())
	}
}

// TestDeploys checks the guarantees while deploys change the jobs. It takes the same environment
// variables as TestTicks. With QUORUMLOCK_TICK_DAYS=1 each seed simulates six hours.
func TestDeploys(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 10)
	var scenarios []*scenario
	for i := range seeds {
		scenarios = append(scenarios, newDeployScenario(first+i, wholeDays()))
	}
	got := simulateAll(t, scenarios)
	if seeds >= 10 && (got.caughtUp.Load() == 0 || got.attempts.Load() == 0 ||
		got.reported.Load() == 0) {
		t.Error("want ticks that were caught up, were retried, and were reported")
	}
}

// TestOperator checks the guarantees while an operator pauses, resumes, triggers, reruns and
// cancels jobs. Each seed simulates fixed jobs, and then jobs that deploys change. It takes the
// same environment variables as TestDeploys.
func TestOperator(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 2)
	var scenarios []*scenario
	for i := range seeds {
		scenarios = append(scenarios, newOperatorScenarios(first+i, wholeDays())...)
	}
	wantAllActions(t, simulateAll(t, scenarios), seeds)
}

// wantAllActions checks that the simulations have covered each action, if they had several seeds.
func wantAllActions(t *testing.T, got *counts, seeds uint64) {
	t.Helper()
	if seeds < 2 || t.Failed() {
		return
	}
	for _, op := range operations {
		if n := got.actions[actionKey(op, succeeded)]; n.duringFault < int(seeds) {
			t.Errorf("%s succeeded %d times during a fault, want at least %d", op, n.duringFault, seeds)
		}
	}
	if got.duePaused.Load() == 0 || got.canceled.Load() == 0 {
		t.Error("want ticks that were due during a pause, and runs that were canceled")
	}
}

// simulateAll runs the scenarios, logs their totals, and checks the shares of their excuses.
func simulateAll(t *testing.T, scenarios []*scenario) *counts {
	t.Helper()
	began := time.Now()
	got := simulateEach(t, scenarios)
	t.Logf("%v\n%v", time.Since(began).Round(time.Millisecond), got)
	checkShares(t, shares{Due: got.due.Load(), Excused: got.excuses})
	return got
}

// simulateEach runs the scenarios, one per processor at a time. It stops at the first failure,
// except in a long run and for mixes, which should show all failing seeds.
func simulateEach(t *testing.T, scenarios []*scenario) *counts {
	t.Helper()
	var got counts
	var next atomic.Int64
	var failed atomic.Bool
	began := time.Now()
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for !failed.Load() {
				i := int(next.Add(1)) - 1
				if i >= len(scenarios) {
					return
				}
				if lines := simulate(t, scenarios[i], &got); lines != nil {
					got.failedSimulations.Add(1)
					failed.Store(!wholeDays() && !recordsShares() && scenarios[i].mix == nil)
					t.Errorf("the scenario of %s failed: %s\n%s", scenarios[i].variables(),
						scenarios[i].describe(), strings.Join(lines, "\n"))
				}
				if done := i + 1; done%50 == 0 {
					t.Logf("%d of %d simulations, %v", done, len(scenarios), time.Since(began).Round(time.Second))
				}
			}
		})
	}
	workers.Wait()
	return &got
}

// simulate runs a scenario in its own synctest bubble, and returns the violations.
func simulate(t *testing.T, sc *scenario, got *counts) []string {
	defer got.simulations.Add(1)
	return seeded.Simulate(t, sc.seed, func(trace *seeded.Trace) []string {
		return sc.run(got, trace)
	})
}
