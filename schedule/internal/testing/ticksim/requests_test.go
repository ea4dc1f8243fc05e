package ticksim

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// maxRequestAge is how long after the call of Trigger or Rerun a replica may commit its run: the
// request's deadline, plus the time for the operator's reads.
const maxRequestAge = 20*time.Second + claimTime

// isRequest reports whether an owner token belongs to the claim of a manual run or a rerun.
func isRequest(owner string) bool {
	return strings.HasSuffix(owner, ".m") || strings.HasSuffix(owner, ".r")
}

// logFor returns the log for the commits of an owner token: h, or the log of a request.
func (h *tickLog) logFor(owner string) *tickLog {
	if !isRequest(owner) {
		return h
	}
	i := slices.IndexFunc(h.requests, func(r *tickLog) bool { return r.owner == owner })
	if i >= 0 {
		return h.requests[i]
	}
	r := newTickLog()
	r.owner, h.requests = owner, append(h.requests, r)
	return r
}

// requestWithToken returns the log of the request that was committed with a fencing token, or nil.
func (h *tickLog) requestWithToken(token uint64) *tickLog {
	for _, r := range h.requests {
		if r.token == token {
			return r
		}
	}
	return nil
}

// withRequests returns h and the logs of its requests, oldest first.
func (h *tickLog) withRequests() []*tickLog { return append([]*tickLog{h}, h.requests...) }

// isManual reports whether the tick is a manual run, and so is not in the job's schedule.
func (h *tickLog) isManual() bool {
	return len(h.requests) > 0 && strings.HasSuffix(h.requests[0].owner, ".m")
}

// hasBegun reports whether a majority of the nodes stored the commit of a request.
func (c *checker) hasBegun(request *tickLog) bool {
	return request.committedToRun(vote.Identity(request.owner), len(c.nodes))
}

// checkRunsWereRequested checks that each manual run and rerun of a job has its own call, and that
// this call did not tell the operator that no run would start. All calls of RunAgain with the same
// Tick count as one, so the run that they have seen is replaced at most once.
func (c *checker) checkRunsWereRequested(job string) {
	used := make(map[*action]bool)
	for _, r := range c.runs[job] {
		if !r.Manual && !r.Rerun {
			continue
		}
		id := idOf(r.Tick)
		log := c.logOf(id).requestWithToken(r.Token)
		if log == nil {
			continue // onRunStart has reported it
		}
		var cause *action
		for _, a := range c.actions[job] {
			switch {
			case used[a] || !a.mayCause(r, log.firstCommit):
			case a.outcome == succeeded && a.tick.Token == r.Token: // all these calls share the run
				used[a], cause = true, a
			case cause == nil && !c.startedRunOf(a):
				cause = a
			case cause == nil && r.Rerun && a.tick.Token > r.Token && log.firstCommit.Before(a.returned):
				cause = a // another call's rerun replaced this one before the answer was read
			}
		}
		if cause == nil {
			c.failAround(id, r.began, "ran with token %d, but no call was left to cause that", r.Token)
			continue
		}
		used[cause] = true
		for _, a := range c.actions[job] {
			used[a] = used[a] || a.repeats(cause)
		}
		c.counts.reason("requested: " + string(cause.op) + " ran (" + cause.outcome + ")")
		c.checkRerunWasNeeded(cause, log)
	}
}

// mayCause reports whether an action may have asked for a run that was committed at a time.
func (a *action) mayCause(r *attempt, committed time.Time) bool {
	switch {
	case !a.mayTakeEffect(), committed.Before(a.called), committed.Sub(a.called) > maxRequestAge:
		return false
	case r.Rerun:
		return a.isRerun() && a.at.Equal(r.At)
	}
	return a.op == opTrigger && r.At.After(a.called.Add(-2*maxNodeSkew)) &&
		r.At.Before(a.returned.Add(2*maxNodeSkew))
}

// startedRunOf reports whether the run started whose Tick an action returned.
func (c *checker) startedRunOf(a *action) bool {
	if a.outcome != succeeded {
		return false
	}
	log := c.logOf(idOf(a.tick)).requestWithToken(a.tick.Token)
	return log != nil && len(log.runs) > 0
}

// checkRerunWasNeeded checks that a rerun does not follow a success that a majority of the nodes
// had stored before the call.
func (c *checker) checkRerunWasNeeded(a *action, rerun *tickLog) {
	if a.op != opRerun {
		return
	}
	id := tickID{a.job, a.at.UnixMilli()}
	for _, log := range c.logOf(id).withRequests() {
		if log == rerun {
			return
		}
		if !log.succeeded() || len(log.reports) > 0 || !log.hasResult(c.majority(), a.called) {
			continue
		}
		if !c.majorityRestarted(log.firstCommit, a.returned) {
			c.failAround(id, a.called, "was rerun after it had succeeded")
		} else {
			c.counts.excuse(rerunOfSuccess)
		}
	}
}

// checkBegun checks the Tick that Trigger or Rerun returned. A majority must have stored its
// commit, and its run must have started unless the replica failed.
func (c *checker) checkBegun(a *action) {
	id := idOf(a.tick)
	h := c.logOf(id)
	log := h.requestWithToken(a.tick.Token)
	wrongRerun := a.isRerun() && !(a.tick.Rerun && a.at.Equal(a.tick.At))
	wrongTrigger := a.op == opTrigger && !a.tick.Manual
	if log == nil || !c.hasBegun(log) || wrongRerun || wrongTrigger {
		c.failAround(id, a.called, "has no commit for %v, which returned %+v", a, a.tick)
		return
	}
	p := c.processes[vote.Identity(log.owner)]
	switch from, to := log.firstCommit.Add(-claimTime), log.firstCommit.Add(claimTime); {
	case len(log.runs) > 0:
		if log.runs[0].Attempt != a.tick.Attempt {
			c.failAround(id, a.called, "ran with another attempt than %v returned: %+v", a, a.tick)
		}
	case p.faultDuring(from, to) != "":
		c.counts.excuse(requestLost)
	case during(c.nodeFaults, from, to):
		c.counts.excuse(requestCutOff)
	default:
		c.failAround(id, a.called, "did not run after %v", a)
	}
}

// checkRequestReports checks that a manual run or a rerun is reported at most once, only as lost,
// and only if it did not finish on a healthy replica.
func (c *checker) checkRequestReports(id tickID, h *tickLog) {
	if h.isManual() && (len(h.runs) > 0 || len(h.reports) > 0) {
		c.failAround(id, id.time(), "is a manual run, but was treated as a scheduled tick")
	}
	for _, log := range h.requests {
		if len(log.reports) == 0 {
			continue
		}
		c.counts.reason("requested: reported as lost")
		wrong := len(log.reports) > 1 || slices.ContainsFunc(log.runs, c.wasHealthy)
		switch {
		case slices.Contains(log.reports, "miss"):
			c.failAround(id, log.reportedAt, "was reported as missed after a request")
		case wrong && c.majorityRestarted(id.time(), log.reportedAt):
			c.counts.excuse(wrongReport)
		case log.wasReportedByBoth():
			c.counts.excuse(reportedByBoth)
		case wrong:
			c.failAround(id, log.reportedAt, "was reported twice, or despite a healthy requested run")
		}
	}
}
