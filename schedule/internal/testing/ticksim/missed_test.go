package ticksim

import (
	"math/bits"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// checkMissed determines why a tick did not run. A cause that the design does not allow is an
// error.
func (c *checker) checkMissed(id tickID) {
	why, violation := c.explainMissed(id)
	if at := time.UnixMilli(id.at); c.inOutage(at.Add(-3*time.Minute), at) { // or during catch-up
		c.counts.missedInOutage.Add(1)
	}
	switch {
	case why == nil:
		c.failAround(id, id.time(), "did not run (%s)", violation)
	case c.faultFree:
		c.failAround(id, id.time(), "did not run without any fault (%s)", why.what)
	default:
		c.counts.excuse(why)
	}
}

// leftForCatchUp is why a replica does not claim a tick during a manual run or a rerun.
const leftForCatchUp = "left for a catch-up run"

// grace is the default Grace of the simulated jobs.
const grace = 30 * time.Second

func (c *checker) explainMissed(id tickID) (why *excuse, violation string) {
	h := c.logOf(id)
	at := time.UnixMilli(id.at)
	if c.waiting && c.mayHaveBeenSkipped(at, h) { // see checkWaiting and checkUnresolved
		return replacedWhileWaiting, ""
	}
	partial := false
	for m := range h.commits {
		if m.state != "skip" || !h.onMajority(m, len(c.nodes)) {
			continue
		}
		if c.faultOfEarlierWinner(h, m.owner) != "" {
			return winnerFailed, ""
		}
		return c.explainSkip(id, h)
	}
	for m := range h.commits {
		if !m.isRun() { // the commit marks the tick as not run
			continue
		}
		p := c.processes[vote.Identity(m.owner)]
		what := p.faultDuring(h.commitTimes[m].Add(-2*time.Second), h.commitTimes[m].Add(2*time.Second))
		switch {
		case !h.onMajority(m, len(c.nodes)):
			partial = true
		case what == "":
			return nil, "committed by a healthy replica"
		default:
			return winnerFailed, ""
		}
	}
	failing := during(c.nodeFaults, at.Add(-maxSkew), at.Add(grace))
	switch {
	case c.inOutage(at, at.Add(grace)):
		return nodesUnreachable, ""
	case c.certainPause(id.job, at, at) != nil, h.hasState(statePause): // see checkPauseObeyed
		return pauseUnrecorded, ""
	case (c.operated || c.onLocker) && !c.hadHealthyReplica(at): // these have only three replicas
		return noHealthyReplica, ""
	case h.reasons[leftForCatchUp] > 0: // checkReported checks that it was beyond WithCatchUp
		return metRequest, ""
	case c.waiting && c.majorityRestarted(at, c.reportDeadline(at, h)):
		return restartWhileWaiting, ""
	case partial && failing, c.waiting && c.hasPartialCommitAmongFailingNodes(h):
		return partialCommit, ""
	}
	return nil, "unknown cause"
}

// mayHaveBeenSkipped reports whether other replicas must assume that a majority has stored the tick
// as skipped. To them, a node that has restarted since the tick was due may have any record.
func (c *checker) mayHaveBeenSkipped(at time.Time, h *tickLog) bool {
	for m, nodes := range h.commits {
		possible := nodes | c.restarted(at, h.commitTimes[m])
		if m.state == "skip" && bits.OnesCount64(possible) >= c.majority() {
			return true
		}
	}
	return false
}

// hasPartialCommitAmongFailingNodes reports whether a commit reached only a minority, and nodes
// or the network failed before another replica could verify that. A tick that has waited for a run
// commits long after it was due, so the time counts from the commit.
func (c *checker) hasPartialCommitAmongFailingNodes(h *tickLog) bool {
	for m, at := range h.commitTimes {
		failing := during(c.nodeFaults, at, at.Add(grace)) || c.inOutage(at, at.Add(grace))
		if failing && !h.onMajority(m, len(c.nodes)) {
			return true
		}
	}
	return false
}

// hadHealthyReplica reports whether any process could run a tick.
func (c *checker) hadHealthyReplica(at time.Time) bool {
	for _, p := range c.processes {
		if c.couldRun(p, at) {
			return true
		}
	}
	return false
}

// couldRun reports whether a process was up in time to run a tick, and was healthy until the tick's
// Grace ended.
func (c *checker) couldRun(p *process, at time.Time) bool {
	upBy := at.Add(grace - maxSkew)
	if c.onLocker { // a late start has exceptions, so only the oracle demands it
		upBy = at.Add(-maxSkew)
	}
	return p.started.Before(upBy) && p.faultDuring(at, at.Add(grace)) == ""
}

// faultOfEarlierWinner returns the fault of a process that had committed to the tick before another
// process skipped it. The first process may have left a run lock that blocked the second.
func (c *checker) faultOfEarlierWinner(h *tickLog, skippedBy string) string {
	for m := range h.commits {
		if !m.isRun() || m.owner == skippedBy || !h.onMajority(m, len(c.nodes)) {
			continue
		}
		at := h.commitTimes[m]
		return c.processes[vote.Identity(m.owner)].faultDuring(at.Add(-2*time.Second),
			at.Add(2*time.Second))
	}
	return ""
}

// explainSkip returns why a tick was skipped, based on which process held the run lock.
func (c *checker) explainSkip(id tickID, h *tickLog) (why *excuse, violation string) {
	name := vote.Identity(h.holder)
	p := c.processes[name]
	if p == nil {
		return nil, "skipped, but no run lock was held"
	}
	at := time.UnixMilli(id.at)
	for _, run := range c.record.Runs(id.job) {
		inProgress := run.Replica == name && run.Began.Before(at.Add(grace)) &&
			(run.Ended.IsZero() || run.Ended.After(at.Add(-maxSkew)))
		if inProgress && p.faultDuring(run.Began, at.Add(grace)) == "" {
			return metRun, ""
		} else if inProgress {
			return metFaultyRun, ""
		}
	}
	if c.committedBefore(name, id) && p.faultDuring(at.Add(-maxRunLockTTL), at.Add(grace)) != "" {
		return metFaultyRun, ""
	}
	for _, claimed := range c.requestClaims[lockRequest{id.job, name}] {
		age := at.Sub(claimed)
		if age.Abs() < claimTime || (age > -grace && age < maxRunLockTTL &&
			p.faultDuring(claimed, at.Add(grace)) != "") {
			return metRequestLock, ""
		}
	}
	// This cannot happen, because the commit of a tick comes before the run lock.
	return nil, "skipped: run lock of a replica that never committed (" +
		p.faultDuring(at.Add(-time.Minute), at.Add(grace)) + ")"
}

// maxRunLockTTL is longer than a run lock can last without renewal.
const maxRunLockTTL = time.Minute

// committedBefore reports whether a process committed to an earlier tick of the job so recently
// that it may still hold that tick's run lock. Ticks skipped because of that lock do not count.
func (c *checker) committedBefore(name string, id tickID) bool {
	for other, h := range c.ticks {
		if other.job != id.job || other.at >= id.at {
			continue
		}
		if time.UnixMilli(id.at).Sub(h.lastCommitBy(c.processes[name])) <= maxRunLockTTL &&
			h.committedToRun(name, len(c.nodes)) {
			return true
		}
	}
	return false
}
