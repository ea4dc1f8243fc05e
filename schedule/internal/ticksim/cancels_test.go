package ticksim

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// runningJobs returns the jobs that have a run in progress, sorted by name.
func (c *checker) runningJobs() (jobs []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for job, runs := range c.runs {
		if runs[len(runs)-1].ended.IsZero() {
			jobs = append(jobs, job)
		}
	}
	slices.Sort(jobs)
	return jobs
}

// onEnded is Observer.Ended. If Cancel comes between the commit and the start of a run, the run may
// fail without a call of the job's function. onEnded records such a run in its stead.
func (p *process) onEnded(e schedule.TickEvent) {
	if p.dead.Load() || !errors.Is(e.Err, schedule.ErrRunCanceled) {
		return
	}
	c, job := p.checker, e.Tick.Job
	c.mu.Lock()
	called := slices.ContainsFunc(c.runs[job],
		func(r *attempt) bool { return r.Token == e.Tick.Token })
	var j jobConfig
	for _, t := range c.registrations {
		if t.by == p && t.job.name == job {
			j = t.job
		}
	}
	c.mu.Unlock()
	if !called {
		c.counts.reason("canceled before the job's function was called")
		p.beginRun(j, e.Tick)(e.Err)
	}
}

// checkCancel checks that the runs that had started before a call of Cancel end soon. Cancel may
// return ErrNotRunning only if none of them holds the run lock.
func (c *checker) checkCancel(a *action) {
	for _, r := range c.runs[a.job] {
		if !r.began.Before(a.called) || !r.ended.After(a.returned) ||
			r.by.faultDuring(r.committed, r.ended) != "" {
			continue
		}
		switch notRunning := a.outcome == "ErrNotRunning"; {
		case notRunning && r.job.overlap != schedule.OverlapAllow:
			c.failAround(idOf(r.Tick), a.called, "was running during %v", a)
		case !notRunning && a.outcome != succeeded, r.ended.Sub(a.returned) <= syncTime:
		case r.by.polls.Load() && r.ended.Sub(a.returned) <= 2*syncTime &&
			c.droppedAnyCommit(a.called, a.returned.Add(syncTime)):
			c.counts.excuse(cancelLate)
		case c.hasTokenFromAfterDataLoss(r, a.returned):
			c.counts.excuse(cancelMissed)
		default:
			c.failAround(idOf(r.Tick), a.called, "continued after %v", a)
		}
	}
}

// droppedAnyCommit reports whether a connection broke in a commit between two times.
func (c *checker) droppedAnyCommit(from, to time.Time) bool {
	return during(slices.Concat(slices.Collect(maps.Values(c.droppedCommits))...), from, to)
}

// hasTokenFromAfterDataLoss reports whether a run has no run lock, and a token whose time is later
// than a loss of data between the run's commit and to. The time of that restart does not cover it.
func (c *checker) hasTokenFromAfterDataLoss(r *attempt, to time.Time) bool {
	return r.job.overlap == schedule.OverlapAllow &&
		slices.ContainsFunc(c.dataLosses, func(loss time.Time) bool {
			return loss.After(r.committed) && loss.Before(to) &&
				time.UnixMicro(int64(r.Token)).After(loss.Add(-maxNodeSkew))
		})
}

// checkCanceledRuns checks that each canceled run of a tick was committed before a call of Cancel
// returned, and that no further attempt followed a Cancel.
func (c *checker) checkCanceledRuns(id tickID, h *tickLog) {
	for _, log := range h.withRequests() {
		for _, r := range log.runs {
			if r.canceled {
				c.counts.canceled.Add(1)
			}
			if r.canceled && !c.mayBeCanceled(id.job, log, r.ended) {
				c.failAround(id, r.ended, "was canceled without a Cancel")
			}
		}
	}
	for _, r := range h.runs[min(1, len(h.runs)):] {
		read := r.committed.Add(-claimTime)
		for _, a := range c.actions[id.job] {
			if a.op == opCancel && a.outcome == succeeded && a.called.After(h.runs[0].began) &&
				a.returned.Before(read) && r.by.faultDuring(read, r.began) == "" {
				c.failAround(id, r.began, "got a further attempt after %v", a)
			}
		}
	}
}

// mayBeCanceled reports whether a Cancel that was called before a time may have seen a commit of h.
func (c *checker) mayBeCanceled(job string, h *tickLog, before time.Time) bool {
	return slices.ContainsFunc(c.actions[job], func(a *action) bool {
		return a.op == opCancel && a.mayTakeEffect() && a.called.Before(before) &&
			!a.returned.Before(h.firstCommit)
	})
}
