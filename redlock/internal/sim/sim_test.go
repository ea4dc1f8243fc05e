package sim

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

// TestSchedules runs random scenarios. QUORUMLOCK_SCHEDULES sets how many, and QUORUMLOCK_SEED sets
// the first seed. QUORUMLOCK_REPEAT runs the scenario of one seed a hundred times.
func TestSchedules(t *testing.T) {
	if seed := seeded.Number(t, "QUORUMLOCK_REPEAT", 0); seed != 0 {
		runSeeds(t, 100, func(uint64) uint64 { return seed })
		return
	}
	n := seeded.Number(t, "QUORUMLOCK_SCHEDULES", long.Size[uint64](200, 15))
	first := seeded.Number(t, "QUORUMLOCK_SEED", 1)
	runSeeds(t, n, func(i uint64) uint64 { return first + i })
}

// TestSemaphore runs scenarios in which six to ten actors share two to four slots, always under
// faults. QUORUMLOCK_SCHEDULES and QUORUMLOCK_SEED apply.
func TestSemaphore(t *testing.T) {
	n := seeded.Number(t, "QUORUMLOCK_SCHEDULES", long.Size[uint64](200, 6))
	first := seeded.Number(t, "QUORUMLOCK_SEED", 1)
	counts := runScenarios(t, n, func(i uint64) *Scenario {
		s := NewScenario(first + i)
		s.Slots, s.Actors, s.FaultChanges = 2+int(s.Seed%3), 2, max(s.FaultChanges, 10)
		return s
	})
	t.Logf("the last free slot was taken %d times", counts.Filled.Load())
	if counts.Filled.Load() == 0 {
		t.Error("the semaphore was never full, so its limit was not tested")
	}
}

// TestSlowness runs scenarios with long round trips or stalls, and no other fault.
// QUORUMLOCK_SCHEDULES and QUORUMLOCK_SEED apply.
func TestSlowness(t *testing.T) {
	n := seeded.Number(t, "QUORUMLOCK_SCHEDULES", long.Size[uint64](27, 9))
	first := seeded.Number(t, "QUORUMLOCK_SEED", 1)
	runScenarios(t, n, func(i uint64) *Scenario { return NewSlowScenario(first + i) })
}

// TestProgress checks that each race has a winner, each waiter gets its turn and no lock is lost,
// while a majority answers. QUORUMLOCK_SCHEDULES and QUORUMLOCK_SEED apply.
func TestProgress(t *testing.T) {
	n := seeded.Number(t, "QUORUMLOCK_SCHEDULES", long.Size[uint64](100, 10))
	first := seeded.Number(t, "QUORUMLOCK_SEED", 1)
	got := runScenarios(t, n, func(i uint64) *Scenario { return NewProgressScenario(first + i) })
	t.Logf("seeds=%d failed=%d; excused: no winner=%d, winner lost its lock=%d; calls=%d wins=%d", n,
		got.Failed.Load(), got.NoWinner.Load(), got.LostWin.Load(), got.Events.Load(), got.Wins.Load())
	wantRare(t, "a race had no winner", got.NoWinner.Load(), n, 1.0/1000)
	wantRare(t, "the winner of a race lost its lock", got.LostWin.Load(), n, 1.0/2000)
}

// wantRare checks that at most about the given share of all scenarios has needed an excuse.
func wantRare(t *testing.T, what string, excused int64, all uint64, share float64) {
	t.Helper()
	if limit := seeded.Cap(share, all); excused > int64(limit) {
		t.Errorf("%s in %d of %d scenarios, want at most %d", what, excused, all, limit)
	}
}

// runSeeds runs n scenarios and stops at the first failure. It runs several at a time, because each
// often waits for its own goroutines.
func runSeeds(t *testing.T, n uint64, seed func(i uint64) uint64) {
	t.Helper()
	runScenarios(t, n, func(i uint64) *Scenario { return NewScenario(seed(i)) })
}

func runScenarios(t *testing.T, n uint64, scenario func(i uint64) *Scenario) *Counts {
	t.Helper()
	var counts Counts
	var next atomic.Uint64
	var failed atomic.Bool
	began := time.Now()
	var workers sync.WaitGroup
	for range 4 * runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for !failed.Load() {
				i := next.Add(1) - 1
				if i >= n {
					return
				}
				if lines := runScenario(t, scenario(i), &counts); lines != nil {
					counts.Failed.Add(1)
					// TestProgress and the scenes count their failures.
					failed.Store(!scenario(i).hasConditions() && scenario(i).Scene == "")
					t.Errorf("the scenario of QUORUMLOCK_SEED=%d failed; %s",
						scenario(i).Seed, strings.Join(lines, "\n"))
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%v: %v", time.Since(began).Round(time.Millisecond), &counts)
	wantRare(t, "the copy of a refused request blocked a name", counts.CopiedKey.Load(), n, 1.0/2000)
	return &counts
}

// runScenario runs a scenario in its own bubble, and returns the violations.
func runScenario(t *testing.T, scenario *Scenario, counts *Counts) []string {
	return seeded.Simulate(t, scenario.Seed, func(trace *seeded.Trace) []string {
		return scenario.Run(counts, trace)
	})
}
