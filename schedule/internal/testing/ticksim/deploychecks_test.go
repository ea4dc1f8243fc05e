package ticksim

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/schedule"
)

// checkDeploys checks every tick of a simulation with deploys, and returns all violations.
// onRunStart has already checked that no tick runs twice.
func (c *checker) checkDeploys() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, j := range changingJobs {
		l := c.timelineOf(j.name)
		ticks := make(map[int64]bool) // true: the tick was due
		for id := range c.ticks {
			if id.job == j.name {
				ticks[id.at] = false
			}
		}
		for _, every := range j.intervals {
			l.checkStored(j.name, every)
			for _, at := range newJobConfig(j.name, every, settings{}).due(c.from, c.from.Add(c.length)) {
				ticks[at.UnixMilli()] = ticks[at.UnixMilli()] || l.wasCurrent(every, at)
			}
		}
		for _, ms := range slices.Sorted(maps.Keys(ticks)) {
			tick := tickCheck{l, tickID{j.name, ms}, time.UnixMilli(ms), c.logOf(tickID{j.name, ms})}
			tick.checkRuns()
			tick.checkReports()
			if ticks[ms] {
				tick.checkOutcome(tick.excuse)
			}
		}
	}
	c.counts.ran.Add(int64(len(c.record.Runs(""))))
	return c.errs
}

// A tickCheck checks one tick against the timeline of its job.
type tickCheck struct {
	timeline
	id tickID
	at time.Time
	h  *tickLog
}

func (c tickCheck) fail(what string) {
	c.Errorf("%v %s: %v%s%s", c.id, what, c.h, c.actionsAround(c.id, c.at), c.around(c.at))
}

// checkRuns checks that each run was due, and that catch-up stayed within its limits.
func (c tickCheck) checkRuns() {
	for _, r := range c.h.runs {
		switch due := c.wasDue(r.job); {
		case r.Missed && !due && !c.mayHaveWaited():
			c.fail("was caught up but was never due")
		case r.Missed && c.exceedsCatchUp(r):
			c.fail("was caught up beyond WithCatchUp")
		case due, r.Missed, r.Attempt > 1:
		default:
			c.fail("ran but was never due")
		}
	}
}

func (c tickCheck) wasDue(j jobConfig) bool {
	return j.isDue(c.at) && (c.sourced || c.wasScheduled(j.every, c.at))
}

// mayHaveWaited reports whether the tick was due for a job with WithCatchUp. The nodes list a tick
// that waits for its catch-up run, so a replica with another schedule may run or report it.
func (c tickCheck) mayHaveWaited() bool {
	return slices.ContainsFunc(c.registrations, func(t *registration) bool {
		return t.job.catchUp > 0 && c.wasDue(t.job)
	})
}

// exceedsCatchUp reports whether a tick was too old to be caught up, or was followed by too many
// missed ticks. A tick is missed once its Grace has expired or the next tick is due.
func (c tickCheck) exceedsCatchUp(r *attempt) bool {
	decided := r.committed.Add(-5 * time.Second)
	for _, s := range r.by.faults { // a frozen process acts on what it read before the freeze
		if !s.to.IsZero() && during([]fault{s}, decided, r.began) {
			decided = s.from.Add(-5 * time.Second)
			break
		}
	}
	later, expired := 0, decided.Add(-min(r.job.graceOrDefault(), r.job.every))
	for _, at := range r.job.due(c.at, expired) {
		claimed := slices.Collect(maps.Values(c.logOf(tickID{c.id.job, at.UnixMilli()}).commitTimes))
		// The tick may be from an earlier schedule than that of the replica which ran it.
		if c.wasCurrent(r.job.every, at) && !slices.ContainsFunc(claimed, r.began.After) &&
			!c.waitsForRun(r.job, at) && !c.wasMovedFromAfter(at, expired) {
			later++
		}
	}
	return later >= r.job.catchUp || decided.Sub(c.at) > catchUpWithin
}

// checkReports checks that a reported tick was due, was reported once, and had no healthy run.
func (c tickCheck) checkReports() {
	h := c.h
	if len(h.reports) == 0 {
		return
	}
	c.counts.reported.Add(1)
	due := len(h.runs) > 0 || c.mayHaveWaited() || c.sourced // see checkRowHadTime
	due = due || slices.ContainsFunc(c.registrations, func(t *registration) bool {
		return (t.by == h.reportedBy || h.reports[0] == "lost") && c.wasDue(t.job)
	})
	healthy := slices.ContainsFunc(h.runs, c.wasHealthy)
	switch {
	case !due:
		c.fail("was reported but was never due")
	case slices.Contains(h.reports, "miss") && len(h.runs) > 0:
		c.fail("was reported as missed, but ran")
	case (len(h.reports) > 1 || healthy) && c.majorityRestarted(c.at, h.reportedAt):
		c.counts.excuse(wrongReport)
	case len(h.reports) > 1:
		c.fail("was reported twice")
	case healthy:
		c.fail("was reported as lost, but its run was healthy")
	}
}

// wasHealthy reports whether a run completed and was able to record its result. A graceful shutdown
// does not count as a fault.
func (c *checker) wasHealthy(r *attempt) bool {
	graceful := func(s fault) bool { return s.what == gracefulShutdown }
	faults := slices.DeleteFunc(slices.Clone(r.by.faults), graceful)
	to := r.ended.Add(time.Second)
	return r.complete && !during(faults, r.committed, to) && !c.inOutage(r.began, to)
}

// checkOutcome checks that a due tick ran, was skipped or was reported, unless it has an excuse.
func (c tickCheck) checkOutcome(excuse func() *excuse) {
	c.counts.due.Add(1)
	neverDue := c.wasNeverDue()
	if !neverDue {
		c.counts.reportable.Add(1)
	}
	if len(c.h.runs) == 0 && !c.wasPaused(c.id) {
		c.counts.missed.Add(1)
		hasJob := func(t *registration) bool { return t.from.Before(c.at) && t.to.After(c.at) }
		if c.inOutage(c.at, c.at) || !slices.ContainsFunc(c.registrations, hasJob) {
			c.counts.missedInOutage.Add(1)
		}
	}
	if c.isResolved(c.id) {
		return
	}
	why := noResultPromised
	if !c.h.hasState(jobscript.StateRun) {
		why = excuse()
	} else if len(c.h.runs) == 0 {
		why = neverStarted
	}
	if why == nil {
		c.counts.unreported.Add(1)
		c.fail("was missed but not reported")
		return
	}
	chance := c.firstChance()
	c.counts.excuseUnreported(unreportedTick{why: why, started: len(c.h.runs) > 0, neverDue: neverDue,
		emptied: c.allDataLost(c.lastAttended(), chance), deleted: c.wasDeleted(chance),
		warned: c.h.warned})
}

// firstChance returns when a healthy replica, with any version of the job, had first had half a
// minute to report the tick. A later loss of data or deletion is not why the report is missing.
func (c tickCheck) firstChance() time.Time {
	first := c.start.Add(c.length)
	for _, t := range c.registrations {
		end, ok := c.healthyFor(t, c.reportableFrom(t.job), 30*time.Second)
		if ok && end.Before(first) {
			first = end
		}
	}
	return first
}

// lastAttended returns the last time, up to the tick, at which any replica was up. After that time,
// nothing restores the schedule on an emptied node.
func (c tickCheck) lastAttended() (last time.Time) {
	for _, p := range c.processes {
		if p.started.After(c.at) {
			continue
		}
		if !p.goneBy(c.at) {
			return c.at
		}
		end := slices.IndexFunc(p.faults, func(s fault) bool { return s.to.IsZero() })
		last = latest(last, p.faults[end].from)
	}
	return last
}

// wasDeleted reports whether the tick's row was deleted between the tick and a time.
func (c tickCheck) wasDeleted(by time.Time) bool {
	return c.sourced && slices.ContainsFunc(c.table.rows[c.id.job], func(r *row) bool {
		return r.state == "deleted" && during([]fault{{from: r.from, to: r.to}}, c.at, by)
	})
}

// excuse returns why no replica was required to report the tick, or nil if a report was required.
func (c tickCheck) excuse() *excuse {
	if len(c.h.commits) == 0 && len(c.possiblePauses(c.id.job, c.at, c.at.Add(maxNodeSkew))) > 0 {
		return possiblyPaused
	}
	why := jobGone
	for _, t := range c.registrations {
		if !c.wasDue(t.job) {
			continue
		}
		var pauses []fault
		if t.job.catchUp > 0 || t.job.attempts > 1 { // late runs wait for Resume
			pauses = c.pausedPeriods(t.job.name)
		}
		deadline, ok := c.healthyFor(t, c.reportableFrom(t.job), reportWithin, pauses...)
		if !ok {
			continue
		}
		hadIt := t.from.Before(c.at.Add(-time.Second))
		switch {
		case c.reporterWasLost(c.h, c.restarted(c.at, deadline)):
			return reporterGone
		case c.majorityRestarted(c.at, deadline):
			return restartBeforeReport
		case !hadIt && !c.wasStored(t.job.every, c.at, deadline):
			why = scheduleNotStored
		default:
			return nil
		}
	}
	return why
}

// reportableFrom returns when the tick's Grace had expired and its claims and runs had ended.
func (c tickCheck) reportableFrom(j jobConfig) time.Time {
	from := c.at.Add(j.graceOrDefault())
	for _, at := range c.h.commitTimes {
		from = latest(from, at)
	}
	for _, r := range c.h.runs {
		from = latest(from, r.ended)
	}
	if j.catchUp == 0 && j.attempts == 1 && !c.waiting && j.overlap != schedule.OverlapWait {
		return from
	}
	for _, r := range c.record.Runs(j.name) { // a catch-up run waits for the run in progress
		if r.Began.Before(from.Add(reportWithin)) && r.Began.Before(c.at.Add(catchUpWithin)) {
			from = latest(from, r.Ended)
		}
	}
	return from
}

// majorityRestarted reports whether a majority of the nodes restarted between two times.
func (c *checker) majorityRestarted(from, to time.Time) bool {
	return bits.OnesCount64(c.restarted(from, to)) >= c.majority()
}
