package ticksim

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/replay"
)

// TestMain makes garbage collection less frequent, because a world is small and most of its memory
// is needed only briefly.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// seedsOf returns which seeds to run.
func seedsOf(t *testing.T) (first, seeds uint64) {
	t.Helper()
	many := uint64(10)
	if os.Getenv("QUORUMLOCK_TICK_SEED") != "" {
		many = 1
	}
	return replay.Number(t, "QUORUMLOCK_TICK_SEED", 1), replay.Number(t, "QUORUMLOCK_TICK_SEEDS", many)
}

// wholeDays reports whether whole days were asked for, and not only an hour and a half of each
// night.
func wholeDays() bool { return os.Getenv("QUORUMLOCK_TICK_DAYS") != "" }

// replay returns the command that runs a plan again.
func (p *plan) replay() string {
	if p.length > shortNight {
		return fmt.Sprintf("QUORUMLOCK_TICK_SEED=%d QUORUMLOCK_TICK_DAYS=1", p.seed)
	}
	return fmt.Sprintf("QUORUMLOCK_TICK_SEED=%d", p.seed)
}

// TestTicks is the property run. By default it simulates an hour and a half around the change in
// both nights, in 10 seeds. QUORUMLOCK_TICK_SEEDS changes how many, and QUORUMLOCK_TICK_SEED runs a
// single seed, or with both is the first of a range. With QUORUMLOCK_TICK_DAYS=1 it simulates whole days.
// Many seeds run fastest in a process with GOMAXPROCS=1 for each core.
func TestTicks(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t)
	var plans []*plan
	for i := range seeds {
		for _, noon := range nights {
			p := newPlan(first+i, noon)
			if !wholeDays() {
				p.shorten()
			}
			plans = append(plans, p)
		}
	}
	got := live(t, plans)
	if len(plans) < 20 && !wholeDays() {
		return // each night was checked, but rates need more ticks
	}
	if got.cut() < 0.05 {
		t.Errorf("%.1f %% of the claims were cut between win and commit, want 5 %%", 100*got.cut())
	}
	if len(plans) >= 20 && (got.caughtUp.Load() == 0 || got.attempts.Load() == 0 || got.told.Load() == 0) {
		t.Error("want ticks that were caught up, had a further attempt, and were told")
	}
	if got.lost() >= 0.01 {
		t.Errorf("%.2f %% of the ticks did not run, want less than 1 %%", 100*got.lost())
	}
}

// TestTicksWithoutFaults: without faults no tick is missed, however wrong the replicas' clocks are.
func TestTicksWithoutFaults(t *testing.T) {
	t.Parallel()
	var plans []*plan
	for i, noon := range nights {
		p := newPlan(uint64(i+1), noon)
		p.calm = true
		if !wholeDays() {
			p.shorten()
		}
		plans = append(plans, p)
	}
	if got := live(t, plans); got.missed.Load() != 0 {
		t.Errorf("%d ticks did not run, want none", got.missed.Load())
	}
}

// TestDeploys checks the promises while deploys change the jobs. It takes the same environment
// variables as TestTicks. With QUORUMLOCK_TICK_DAYS=1 each seed simulates six hours.
func TestDeploys(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t)
	var plans []*plan
	for i := range seeds {
		plans = append(plans, newChangingPlan(first+i, wholeDays()))
	}
	got := live(t, plans)
	if seeds >= 10 && (got.caughtUp.Load() == 0 || got.attempts.Load() == 0 || got.told.Load() == 0) {
		t.Error("want ticks that were caught up, had a further attempt, and were reported")
	}
}

// live runs nights, as many at a time as there are processors, and stops at the first that fails.
func live(t *testing.T, plans []*plan) *counts {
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
				if i >= len(plans) {
					return
				}
				if lines := oneNight(t, plans[i], &got); lines != nil {
					failed.Store(true)
					t.Errorf("failed; replay with %s: %+v\n%s", plans[i].replay(), *plans[i],
						strings.Join(lines, "\n"))
				}
				if done := i + 1; done%50 == 0 {
					t.Logf("%d of %d nights, %v", done, len(plans), time.Since(began).Round(time.Second))
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%v\n%v", time.Since(began).Round(time.Millisecond), &got)
	return &got
}

// oneNight runs a night in a bubble of its own. If a goroutine stays blocked, the bubble panics.
func oneNight(t *testing.T, p *plan, got *counts) (lines []string) {
	defer func() {
		if p := recover(); p != nil {
			lines = append(lines, fmt.Sprintf("panic: %v", p))
		}
	}()
	synctest.Test(t, func(*testing.T) { lines = p.run(got) })
	got.nights.Add(1)
	return lines
}
