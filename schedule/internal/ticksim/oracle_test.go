package ticksim

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// checkDeploys checks every tick of a night with deploys, and returns all faults. That no tick runs
// twice was checked when its runs began.
func (a *account) checkDeploys() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, j := range changingJobs {
		l := a.timelineOf(j.name)
		ticks := make(map[int64]bool) // whether it was due
		for id := range a.ticks {
			if id.job == j.name {
				ticks[id.at] = false
			}
		}
		for _, every := range j.intervals {
			l.checkStored(j.name, every)
			for _, at := range newJobPlan(j.name, every, settings{}).due(a.from, a.from.Add(a.length)) {
				ticks[at.UnixMilli()] = ticks[at.UnixMilli()] || l.wasCurrent(every, at)
			}
		}
		for _, ms := range slices.Sorted(maps.Keys(ticks)) {
			c := tickCheck{l, tickID{j.name, ms}, time.UnixMilli(ms), a.of(tickID{j.name, ms})}
			c.checkRuns()
			c.checkReports()
			if ticks[ms] {
				c.checkOutcome()
			}
		}
	}
	a.counts.ran.Add(int64(len(a.record.Runs(""))))
	return a.errs
}

// A tickCheck checks one tick against the timeline of its job.
type tickCheck struct {
	timeline
	id tickID
	at time.Time
	h  *history
}

func (c tickCheck) fail(what string) {
	c.Errorf("%v %s: %v%s", c.id, what, c.h, c.around(c.at))
}

// checkRuns checks that each run was due, and that catch-up kept to its limits.
func (c tickCheck) checkRuns() {
	for _, r := range c.h.runs {
		switch due := c.wasDue(r.job); {
		case r.Missed && !due:
			c.fail("was caught up and never due")
		case r.Missed && c.exceedsCatchUp(r):
			c.fail("was caught up beyond WithCatchUp")
		case due, r.Attempt > 1:
		case r.job.isDue(c.at) && c.followsRunWithoutEnd(r):
			c.counts.reason("excused: due just before its deploy, after a run without an end")
		default:
			c.fail("ran and was never due")
		}
	}
}

// followsRunWithoutEnd reports whether the last tick that a replica took before this one had no end on
// the nodes, and needed none. Such a tick looks like that of a replica that stores no schedule, so
// Start and Add take the schedule for unchanged.
func (c tickCheck) followsRunWithoutEnd(r *attempt) bool {
	var last tickID
	for id, h := range c.ticks {
		if id.job == c.id.job && last.at < id.at && id.at < c.id.at &&
			slices.ContainsFunc(slices.Collect(maps.Keys(h.marks)), mark.runs) {
			last = id
		}
	}
	h := c.ticks[last]
	return h != nil && h.hasState(script.StateRun) && !h.hasEnd(c.nodesNeeded(), r.began)
}

func (c tickCheck) wasDue(j jobPlan) bool { return j.isDue(c.at) && c.wasScheduled(j.every, c.at) }

// exceedsCatchUp reports whether a tick was too old to be caught up, or had too many missed ticks after
// it. A tick is missed once its Grace is over or the next one is due.
func (c tickCheck) exceedsCatchUp(r *attempt) bool {
	decided := r.committed.Add(-5 * time.Second)
	for _, s := range r.by.ails { // a paused process acts on what it saw before
		if !s.to.IsZero() && during([]span{s}, decided, r.began) {
			decided = s.from.Add(-5 * time.Second)
			break
		}
	}
	later := 0
	for _, at := range r.job.due(c.at, decided.Add(-min(r.job.graceOrDefault(), r.job.every))) {
		claimed := slices.Collect(maps.Values(c.of(tickID{c.id.job, at.UnixMilli()}).when))
		if !slices.ContainsFunc(claimed, r.began.After) {
			later++
		}
	}
	return later >= r.job.catchUp || decided.Sub(c.at) > catchUpWithin
}

// checkReports checks that a reported tick was due, was reported once, and had no healthy run.
func (c tickCheck) checkReports() {
	h := c.h
	if len(h.told) == 0 {
		return
	}
	c.counts.told.Add(1)
	due := len(h.runs) > 0 || slices.ContainsFunc(c.tenures, func(t *tenure) bool {
		return (t.by == h.toldBy || h.told[0] == "lost") && c.wasDue(t.job)
	})
	healthy := slices.ContainsFunc(h.runs, c.wasHealthy)
	switch {
	case !due:
		c.fail("was reported and never due")
	case slices.Contains(h.told, "miss") && len(h.runs) > 0:
		c.fail("was reported as missed, and ran")
	case (len(h.told) > 1 || healthy) && c.mostRestarted(c.at, h.toldAt):
		c.counts.reason("excused: reported again, or although it ran, after most nodes restarted")
	case len(h.told) > 1:
		c.fail("was reported twice")
	case healthy:
		c.fail("was reported as lost, and its run was healthy")
	}
}

// wasHealthy reports whether a run did all its work and could record its end. A graceful shutdown
// is no fault.
func (c tickCheck) wasHealthy(r *attempt) bool {
	graceful := func(s span) bool { return s.what == shutDown }
	faults := slices.DeleteFunc(slices.Clone(r.by.ails), graceful)
	to := r.ended.Add(time.Second)
	return r.whole && !during(faults, r.committed, to) && !c.inOutage(r.began, to)
}

// checkOutcome checks that a due tick ran, was skipped or was reported, unless docs/guarantees.md has a
// reason why not.
func (c tickCheck) checkOutcome() {
	c.counts.due.Add(1)
	if len(c.h.runs) == 0 {
		c.counts.missed.Add(1)
		hasJob := func(t *tenure) bool { return t.from.Before(c.at) && t.to.After(c.at) }
		if c.inOutage(c.at, c.at) || !slices.ContainsFunc(c.tenures, hasJob) {
			c.counts.ofOutages.Add(1)
		}
	}
	if c.isClosed(c.h) {
		return
	}
	why := c.excuse()
	if why == "" {
		c.counts.silent.Add(1)
		c.fail("was missed in silence")
		return
	}
	c.counts.excused.Add(1)
	c.counts.reason("excused: silent, " + why)
}

// excuse returns why no replica had to report the tick, or "" if one had to.
func (c tickCheck) excuse() string {
	if c.h.hasState(script.StateRun) {
		return "a run without an end under OverlapAllow or WithHistory(0)"
	}
	why := "no replica kept the job with this schedule for long enough"
	for _, t := range c.tenures {
		if !c.wasDue(t.job) {
			continue
		}
		deadline, ok := c.healthyFor(t, c.reportableFrom(t.job), tellsWithin)
		if !ok {
			continue
		}
		hadIt := t.from.Before(c.at.Add(-time.Second))
		switch {
		case c.diedOver(c.h, c.restarted(c.at, deadline)):
			return "the replica that recorded it was gone before it could report"
		case c.mostRestarted(c.at, deadline):
			return "most nodes restarted before it could be reported"
		case !hadIt && t.job.history == 0:
			why = "due before a replica with WithHistory(0) had the job"
		case !hadIt && !c.wasStored(t.job.every, c.at, deadline):
			why = "due before the nodes knew the job with this schedule"
		default:
			return ""
		}
	}
	return why
}

// reportableFrom returns when the tick's Grace, its claims and its runs were over.
func (c tickCheck) reportableFrom(j jobPlan) time.Time {
	from := c.at.Add(j.graceOrDefault())
	for _, at := range c.h.when {
		from = latest(from, at)
	}
	for _, r := range c.h.runs {
		from = latest(from, r.ended)
	}
	if j.catchUp == 0 && j.attempts == 1 {
		return from
	}
	for _, r := range c.record.Runs(j.name) { // a late run waits for the run that is under way
		if r.Began.Before(from.Add(tellsWithin)) && r.Began.Before(c.at.Add(catchUpWithin)) {
			from = latest(from, r.Ended)
		}
	}
	return from
}

// mostRestarted reports whether a majority of the nodes restarted between two times.
func (a *account) mostRestarted(from, to time.Time) bool {
	return bits.OnesCount64(a.restarted(from, to)) >= a.nodesNeeded()
}
