package ticksim

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

func (c *progressChecker) onMissed(e schedule.TickEvent) {
	c.trace.Printf("checker", "report: %v", e.Err)
	c.addReport(e)
}

func (c *progressChecker) addReport(e schedule.TickEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reports[idOf(e.Tick)]++
	if errors.Is(e.Err, schedule.ErrTickLost) {
		c.lostEarlier[idOf(e.Tick)] += e.Earlier
	}
}

// isLossReported reports whether a report names a committed tick, or counts it among its earlier
// ones. A count covers the newest ticks that were committed, not done and not named in a report.
func (c *progressChecker) isLossReported(id tickID) bool {
	counted := 0
	for _, at := range slices.Backward(c.due) {
		later := tickID{id.job, at.UnixMilli()}
		if later == id {
			break
		}
		if counted > 0 && c.committers[later] != "" && !c.isDone(later) && c.reports[later] == 0 {
			counted--
		}
		counted += c.lostEarlier[later]
	}
	return c.reports[id] > 0 || counted > 0
}

func TestAReportCoversAsManyEarlierLossesAsItCounts(t *testing.T) {
	t.Parallel()
	const lostFirst, lostSecond, done, skipped, named, lostLast = 0, 1, 2, 3, 4, 5
	tick := func(second int64) schedule.Tick {
		return schedule.Tick{Job: "job", At: time.Unix(second, 0)}
	}
	c := newProgressChecker(nil, nil)
	for second := range int64(lostLast + 1) {
		c.due = append(c.due, tick(second).At)
		if second != skipped {
			c.committers[idOf(tick(second))] = "r1"
		}
	}
	c.tasks[idOf(tick(done))] = []mixedTask{{done: true}}
	c.addReport(schedule.TickEvent{Tick: tick(named), Err: schedule.ErrTickLost, Earlier: 1})
	wants := map[int64]bool{lostFirst: false, lostSecond: true, named: true, lostLast: false}
	for second, want := range wants {
		if got := c.isLossReported(idOf(tick(second))); got != want {
			t.Errorf("the tick at %d s is reported: got %v, want %v", second, got, want)
		}
	}
}
