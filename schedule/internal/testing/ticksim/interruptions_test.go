package ticksim

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// An interruption is a task under Locker.NewScheduler that has returned early because of Shutdown.
type interruption struct {
	schedule.Tick
	by *process
	at time.Time
}

// What has followed an interruption.
const (
	interruptedAndReported = "interrupted by Shutdown, and reported"
	interruptedAndRepeated = "interrupted by Shutdown, and repeated"
)

// onInterrupted is called when a task returns context.Canceled. It ignores a crash and RemoveJob.
func (p *process) onInterrupted(tick schedule.Tick) {
	if p.dead.Load() || !p.goneBy(time.Now().Add(time.Nanosecond)) {
		return
	}
	c := p.checker
	c.mu.Lock()
	defer c.mu.Unlock()
	removedBefore := slices.ContainsFunc(c.registrations, func(t *registration) bool {
		return t.by == p && t.job.name == tick.Job && !t.to.IsZero()
	})
	if !removedBefore {
		c.interruptions = append(c.interruptions, interruption{tick, p, time.Now()})
	}
}

// logOfRun returns the log that has the commit of a run. The caller must hold c.mu.
func (c *checker) logOfRun(tick schedule.Tick) *tickLog {
	h := c.logOf(idOf(tick))
	if request := h.requestWithToken(tick.Token); request != nil {
		return request
	}
	return h
}

// logsOfInterruptedRun checks a process's report of its own run, and returns the logs that the
// report covers. The caller must hold c.mu.
func (c *checker) logsOfInterruptedRun(p *process, e schedule.TickEvent) []*tickLog {
	h := c.logOfRun(e.Tick)
	if !h.committedToRun(p.name, len(c.nodes)) {
		return nil
	}
	notInterrupted := slices.ContainsFunc(h.runs, func(r *attempt) bool {
		return r.Token == e.Tick.Token && (r.complete || r.ended.IsZero())
	})
	if notInterrupted || !errors.Is(e.Err, schedule.ErrTickLost) {
		c.Errorf("%s reported %q, but: %v", p.name, e.Err, h)
	}
	return []*tickLog{h}
}

// checkInterruptions checks that a report or another start has followed each interruption. Its
// stored result is not enough. checkReported and checkRequestReports find a second report.
func (c *checker) checkInterruptions() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, i := range c.interruptions {
		h := c.logOfRun(i.Tick)
		repeated := slices.ContainsFunc(h.runs, func(r *attempt) bool { return r.Token > i.Token })
		switch {
		case repeated:
			c.counts.reason(interruptedAndRepeated)
		case len(h.reports) > 0:
			c.counts.reason(interruptedAndReported)
		case h.resultNodes == 0: // as after a crash, so checkBounds and checkReported cover it
		case i.by.wasCutOff(i.at, i.at.Add(claimTime)):
			c.counts.excuse(reporterGone)
		default:
			c.failAround(idOf(i.Tick), i.at, "was interrupted on %s without a report", i.by.name)
		}
	}
}

// wasReportedByBoth reports whether the last run has exactly two reports: one from a scan after its
// process was cut off, and one from that process. The task goes on without its lock, and its
// process does not learn of the scan's report.
func (h *tickLog) wasReportedByBoth() bool {
	if len(h.reports) != 2 || h.scannedAt.IsZero() || len(h.runs) == 0 {
		return false
	}
	last := h.runs[len(h.runs)-1]
	return last.Token == h.ownReport && last.by.wasCutOff(last.committed, h.scannedAt)
}

// wasCutOff reports whether the process had a fault between two times, apart from its shutdown.
func (p *process) wasCutOff(from, to time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	faults := slices.DeleteFunc(slices.Clone(p.faults),
		func(f fault) bool { return f.what == gracefulShutdown })
	return during(faults, from, to) || p.inOutage(from, to)
}
