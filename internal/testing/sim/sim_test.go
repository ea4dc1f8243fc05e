package sim

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/replay"
)

// TestSchedules runs random scenarios. QUORUMLOCK_SCHEDULES sets how many, and QUORUMLOCK_SEED sets
// the first seed. QUORUMLOCK_REPLAY replays one seed a hundred times.
func TestSchedules(t *testing.T) {
	if seed := replay.Number(t, "QUORUMLOCK_REPLAY", 0); seed != 0 {
		runSeeds(t, 100, func(uint64) uint64 { return seed })
		return
	}
	n := replay.Number(t, "QUORUMLOCK_SCHEDULES", long.Size[uint64](200, 15))
	first := replay.Number(t, "QUORUMLOCK_SEED", 1)
	runSeeds(t, n, func(i uint64) uint64 { return first + i })
}

// runSeeds runs n scenarios and stops at the first failure. It runs several at a time, because each
// often waits for its own goroutines.
func runSeeds(t *testing.T, n uint64, seed func(i uint64) uint64) {
	t.Helper()
	runScenarios(t, n, func(i uint64) *Scenario { return NewScenario(seed(i)) })
}

func runScenarios(t *testing.T, n uint64, scenario func(i uint64) *Scenario) {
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
					failed.Store(true)
					t.Errorf("scenario failed; replay with QUORUMLOCK_REPLAY=%d\n%s",
						scenario(i).Seed, strings.Join(lines, "\n"))
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%v: %v", time.Since(began).Round(time.Millisecond), &counts)
}

// runScenario runs a scenario in its own bubble. If a goroutine stays blocked, the bubble panics,
// and the panic is reported with the seed.
func runScenario(t *testing.T, scenario *Scenario, counts *Counts) (lines []string) {
	defer func() {
		if s := recover(); s != nil {
			lines = append(lines, fmt.Sprintf("panic: %v", s))
		}
	}()
	synctest.Test(t, func(*testing.T) { lines = scenario.Run(counts) })
	return lines
}
