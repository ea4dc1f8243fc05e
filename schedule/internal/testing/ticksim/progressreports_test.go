package ticksim

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
)

func (c *progressChecker) onMissed(e schedule.TickEvent) {
	c.trace.Printf("checker", "report: %v", e.Err)
	c.addReport(e)
}

func (c *progressChecker) addReport(e schedule.TickEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reports[idOf(e.Tick)]++
	if r, ok := errors.AsType[*recovery.Report](e.Err); ok && errors.Is(r, schedule.ErrTickLost) {
		c.losses = append(c.losses, r)
	}
}

// isLossReported reports whether a report names a tick, or counts it in its span of lost ticks.
func (c *progressChecker) isLossReported(id tickID) bool {
	return c.reports[id] > 0 || slices.ContainsFunc(c.losses, func(r *recovery.Report) bool {
		return isInSpan(r, id) && c.unnamedLosses(r) < r.Count
	})
}

// unnamedLosses counts the canceled tasks in a report's span whose tick no report names. A report
// names only its last tick.
func (c *progressChecker) unnamedLosses(r *recovery.Report) (n int) {
	for id := range c.tasks {
		if isInSpan(r, id) && !c.isDone(id) && c.reports[id] == 0 {
			n++
		}
	}
	return n
}

func isInSpan(r *recovery.Report, id tickID) bool {
	return r.Job == id.job && r.First.UnixMilli() <= id.at && id.at <= r.Last.UnixMilli()
}

func TestAReportCoversOnlyTheLossesInItsSpan(t *testing.T) {
	t.Parallel()
	first, last := time.UnixMilli(2000), time.UnixMilli(4000)
	c := newProgressChecker(nil, nil)
	c.addReport(schedule.TickEvent{Tick: schedule.Tick{Job: "a", At: last}, Earlier: 1,
		Err: &recovery.Report{Kind: schedule.ErrTickLost, Job: "a", First: first, Last: last, Count: 2}})
	c.tasks[tickID{"a", 2000}] = []mixedTask{{}}
	for id, want := range map[tickID]bool{
		{"a", 1000}: false,
		{"a", 2000}: true,
		{"a", 4000}: true,
		{"a", 5000}: false,
		{"b", 2000}: false,
	} {
		if got := c.isLossReported(id); got != want {
			t.Errorf("%v is reported: got %v, want %v", id, got, want)
		}
	}
	c.tasks[tickID{"a", 3000}] = []mixedTask{{}}
	if c.isLossReported(tickID{"a", 3000}) {
		t.Error("a report of two ticks covers three losses")
	}
}
