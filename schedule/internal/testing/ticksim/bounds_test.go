package ticksim

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/redlock"
)

// The bounds that watch.go in package recovery states. The first two count from the end of an
// interrupted run.
const (
	attemptWithin = redlock.DefaultTTL + 10*time.Second
	lostWithin    = redlock.DefaultTTL + 30*time.Second
	reportWithin  = 2 * time.Minute // after Grace, or after a fault of the replica or the nodes
)

// newScheduleWithin replaces lostWithin just after a change of schedule. An attempt then has 10 s
// less.
const newScheduleWithin = redlock.DefaultTTL + 50*time.Second

// lostStartWithin replaces lostWithin for a run at the start. Other replicas learn of it with their
// next refresh, as of a new schedule, and a Locker's refresh waits up to 10 s for a pass.
const lostStartWithin = newScheduleWithin + 10*time.Second

// checkBounds checks that the replicas took care of each interrupted run and each missed tick in
// time, after the simulation has ended.
func (c *checker) checkBounds() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, j := range c.checkedJobs() {
		l := c.timelineOf(j.name)
		for id, h := range c.ticks {
			if id.job != j.name {
				continue
			}
			tick := tickCheck{l, id, id.time(), h}
			tick.checkMissedInTime()
			for _, log := range h.withRequests() {
				for cm := range log.commits {
					if cm.isRun() && cm.state != jobscript.StateRun && log.onMajority(cm, len(c.nodes)) {
						tick.checkRecoveredInTime(log, cm)
					}
				}
			}
		}
	}
}

// checkMissedInTime checks that a tick that no replica claimed on time was reported or caught up
// within reportWithin. Other checks find the ticks to which that never happens.
func (c tickCheck) checkMissedInTime() {
	if c.h.firstCommit.Sub(c.at) < reportWithin || c.h.hasState(statePause) {
		return
	}
	for _, t := range c.registrations {
		if len(t.job.due(c.at.Add(-time.Millisecond), c.at)) == 0 ||
			(t.row != nil && c.hasOtherOffset(t.row)) {
			continue
		}
		waits := c.droppedCommits[c.id.job]
		if t.job.catchUp > 0 || c.waiting {
			waits = slices.Concat(waits, c.obstaclesToLateRuns())
		}
		deadline, ok := c.healthyFor(t, c.at.Add(t.job.graceOrDefault()), reportWithin, waits...)
		if ok && deadline.Before(c.h.firstCommit) &&
			(t.from.Before(c.at) || c.wasStored(t.job.every, c.at, deadline)) {
			c.failLate("was missed, and neither reported nor caught up", t, deadline)
			return
		}
	}
}

// checkRecoveredInTime checks what follows a commit that promises a result: the result, or else a
// further attempt or a report within its bound. Any replica that has the job must see to that,
// whatever its schedule is.
func (c tickCheck) checkRecoveredInTime(log *tickLog, cm commit) {
	ended := log.endOf(cm)
	next, isAttempt := c.nextStep(log, cm)
	if !next.IsZero() && next.Sub(ended) < time.Second {
		return
	}
	kind := c.kindOf(log, cm)
	c.counts.reason("interrupted: " + kind)
	left := log.commits[cm] &^ c.restarted(log.commitTimes[cm], ended.Add(lostWithin))
	for _, t := range c.registrations {
		bound, waits := lostWithin, []fault(nil)
		if t.job.attempts > cm.attempt() && cm.state != jobscript.StateOnce {
			waits = c.obstaclesToLateRuns()
			if isAttempt {
				bound = attemptWithin
			}
		}
		// A request can expire between two polls of a replica that receives no published messages.
		if c.isOfNewSchedule(t, log.commitTimes[cm]) || (isRequest(cm.owner) && t.by.polls.Load()) {
			bound = min(bound+30*time.Second, newScheduleWithin)
		}
		if t.job.atStart && isRequest(cm.owner) {
			bound = lostStartWithin
		}
		from := ended
		if end := c.at.Add(t.job.graceOrDefault()); end.After(from) &&
			bits.OnesCount64(left) < c.majority() { // it looks like a commit that may be retried
			from = end
		}
		deadline, ok := c.recoveryDeadline(t, from, bound, waits)
		if !ok || (!next.IsZero() && !deadline.Before(next)) {
			continue
		}
		if c.waitedForNextRun(log, cm, deadline, next) {
			c.counts.excuse(lateAfterNextRun)
		} else {
			c.failLate(fmt.Sprintf("had an interrupted %s until %s, and no attempt or report", kind,
				ended.UTC().Format(clockTime)), t, deadline)
		}
		return
	}
}

// waitedForNextRun reports whether the replica of an interrupted run began another run before the
// deadline, with a token that was ahead of its clock, and the next step followed that run in time.
// The lock of such a run has a lower token than its claim, and so seems to be the earlier run's.
func (c tickCheck) waitedForNextRun(log *tickLog, cm commit, deadline, next time.Time) bool {
	lost := log.runOf(cm)
	if lost == nil || next.IsZero() {
		return false
	}
	return slices.ContainsFunc(c.runs[c.id.job], func(r *attempt) bool {
		ownClock := r.began.Add(time.Duration(r.by.clock.offset.Load()))
		return r.by == lost.by && r.began.After(lost.ended) && r.began.Before(deadline) &&
			time.UnixMicro(int64(r.Token)).After(ownClock) && next.Before(r.ended.Add(lostWithin))
	})
}

// isOfNewSchedule reports whether the tick is not in a replica's schedule, and was committed before
// the replica had to learn of the other schedule. It does so with its next refresh.
func (c tickCheck) isOfNewSchedule(t *registration, committed time.Time) bool {
	const maxRefreshInterval = 40 * time.Second
	return c.changing && !c.h.isManual() && !t.job.isDue(c.at) &&
		slices.ContainsFunc(c.registrations, func(other *registration) bool {
			return other.job.isDue(c.at) && committed.Sub(other.from).Abs() < maxRefreshInterval
		})
}

// recoveryDeadline returns by when a replica must have acted on a run that was interrupted. It
// returns false if the replica did not have the job for long enough.
func (c tickCheck) recoveryDeadline(
	t *registration, ended time.Time, bound time.Duration, waits []fault,
) (time.Time, bool) {
	dropped := c.droppedCommits[c.id.job]
	deadline, ok := c.healthyFor(t, ended, bound, waits...)
	if t.from.After(ended) ||
		(ok && during(slices.Concat(t.faults, dropped), ended.Add(-reconnectTime), deadline)) {
		return c.healthyFor(t, ended, reportWithin, slices.Concat(waits, dropped)...)
	}
	return deadline, ok
}

// failLate records that a replica let a deadline pass.
func (c tickCheck) failLate(what string, t *registration, deadline time.Time) {
	if c.majorityRestarted(c.at, deadline) {
		c.counts.excuse(lateAfterRestart)
		return
	}
	c.failAround(c.id, deadline, "%s by %s, although %s had the job", what,
		deadline.UTC().Format(clockTime), t.by.name)
}

// nextStep returns when a node first stored a result or another commit of the tick after cm, and
// whether that was a further attempt. The time is zero if nothing followed.
func (c tickCheck) nextStep(log *tickLog, cm commit) (next time.Time, isAttempt bool) {
	next = log.resultAt
	for _, other := range c.h.withRequests() {
		for later, at := range other.commitTimes {
			follows := later.token > cm.token || (later.token == cm.token && !later.isRun())
			if follows && (next.IsZero() || at.Before(next)) {
				next, isAttempt = at, later.attempt() > 1
			}
		}
	}
	return next, isAttempt
}

// obstaclesToLateRuns returns the periods in which a catch-up run or a further attempt waits,
// because the job may be paused or its run lock may be held.
func (c tickCheck) obstaclesToLateRuns() []fault {
	waits := c.pausedPeriods(c.id.job)
	for id, h := range c.ticks {
		if id.job != c.id.job || id == c.id {
			continue
		}
		for _, log := range h.withRequests() {
			for cm, at := range log.commitTimes {
				if cm.isRun() {
					waits = append(waits, fault{from: at, to: log.endOf(cm)})
				}
			}
		}
	}
	return waits
}

// kindOf describes the run of a commit.
func (c tickCheck) kindOf(log *tickLog, cm commit) string {
	then := log.endOf(cm).Add(lostWithin)
	switch {
	case c.h.isManual() && log == c.h.requests[0]:
		return "manual run"
	case log != c.h:
		return "rerun"
	case c.changing && !slices.ContainsFunc(c.registrations, func(t *registration) bool {
		return t.from.Before(then) && t.to.After(then) && t.job.isDue(c.at)
	}):
		return "run of a schedule that no replica has"
	case cm.attempt() > 1:
		return "further attempt"
	case slices.ContainsFunc(log.runs, func(r *attempt) bool { return r.Missed }):
		return "catch-up run"
	}
	return "run"
}

// runOf returns the run of a commit, or nil if none started.
func (h *tickLog) runOf(cm commit) *attempt {
	for _, r := range h.runs {
		if r.Token == cm.token {
			return r
		}
	}
	return nil
}

// endOf returns when the run of a commit ended, or the time of the commit if no run started.
func (h *tickLog) endOf(cm commit) time.Time {
	if r := h.runOf(cm); r != nil {
		return r.ended
	}
	return h.commitTimes[cm]
}

// attempt returns the number of the attempt that a commit starts.
func (cm commit) attempt() int {
	n, _ := strconv.Atoi(cm.state)
	return max(n, 1)
}

// onDroppedCommit records that a node does not get a commit of a job.
func (c *checker) onDroppedCommit(job string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.droppedCommits[job] = append(c.droppedCommits[job], fault{from: time.Now(), to: time.Now()})
}
