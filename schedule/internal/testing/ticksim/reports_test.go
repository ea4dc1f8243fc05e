package ticksim

import (
	"errors"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule"
)

// A noRunCommit identifies a commit that marks ticks as skipped, missed or lost, by its last tick.
type noRunCommit struct {
	process, state string
	last           tickID
	ticks          int
}

// onMissed is Observer.Missed. An event names only its last tick and counts the earlier ones, so
// onMissed takes the list of ticks from the preceding commit.
func (p *process) onMissed(e schedule.TickEvent) {
	if p.dead.Load() {
		return
	}
	p.trace.Printf(p.name, "reports: %v", e.Err)
	c, state := p.checker, "miss"
	if errors.Is(e.Err, schedule.ErrTickLost) {
		state = "lost"
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	logs := c.noRunCommits[noRunCommit{p.name, state, idOf(e.Tick), 1 + e.Earlier}]
	if e.Tick.Token != 0 {
		logs = c.logsOfInterruptedRun(p, e)
	}
	if logs == nil {
		c.Errorf("%s reported a tick that it has not committed: %v", p.name, e.Err)
	}
	for _, h := range logs {
		h.reports, h.reportedAt, h.reportedBy = append(h.reports, state), time.Now(), p
		if e.Tick.Token == 0 {
			h.scannedAt = time.Now()
		} else {
			h.ownReport = e.Tick.Token
		}
	}
}

// onClaim checks that no replica claims a tick late in a simulation without faults. It also records
// the claims of requests.
func (c *checker) onClaim(e fakenode.Executed) {
	if i := slices.IndexFunc(e.Args, isRequest); i >= 0 {
		by := lockRequest{strings.TrimPrefix(e.Args[0], "ql:job:"), vote.Identity(e.Args[i])}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.requestClaims[by] = append(c.requestClaims[by], time.Now())
		return
	}
	const tick = 13 // the tenth argument, after the four keys
	at, _ := strconv.ParseInt(e.Args[tick], 10, 64)
	late := time.Since(time.UnixMilli(at))
	hasOwnFaults := c.evicts != "" || c.slow.kind != "" || c.restarts != nil || c.nights > 0
	if c.faultFree && !hasOwnFaults && late > grace-time.Second {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.Errorf("a claim came %v after its tick: %v", late, e.Args)
	}
}

// isResolved reports whether a tick completed, has a stored result, was skipped, was reported,
// or was paused. A rerun resolves a tick too, because the operator has seen its status.
func (c *checker) isResolved(id tickID) bool {
	h := c.logOf(id)
	return h.completed() || h.resultNodes != 0 || h.wasSkipped(len(c.nodes)) || len(h.reports) > 0 ||
		c.wasPaused(id) || slices.ContainsFunc(h.requests, func(r *tickLog) bool {
		return c.hasBegun(r) || len(r.reports) > 0
	})
}

// allResolved reports whether all ticks up to a time are resolved.
func (c *checker) allResolved(to time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, j := range c.jobs() {
		for _, at := range j.due(c.from, to) {
			if !c.isResolved(tickID{j.name, at.UnixMilli()}) {
				return false
			}
		}
	}
	return true
}

// checkReported checks that a tick is resolved. A tick may be reported only once, and only if no
// run of it finished. The caller must hold c.mu.
func (c *checker) checkReported(j jobConfig, id tickID) {
	h := c.logOf(id)
	c.counts.reportable.Add(1)
	if !c.isResolved(id) {
		c.checkUnresolved(id, h)
	}
	if len(h.reports) == 0 {
		return
	}
	c.counts.reported.Add(1)
	restarted := c.restarted(time.UnixMilli(id.at), h.reportedAt)
	dataLost := bits.OnesCount64(restarted) >= c.majority()
	switch {
	case slices.Contains(h.reports, "miss") && len(h.runs) > 0:
		c.Errorf("%v was reported as missed, but ran: %v", id, h)
	case h.reports[0] == "miss" && (j.attempts > 1 || j.catchUpMissed) &&
		!c.isBeyondCatchUp(j, id, h):
		c.Errorf("%v was reported as missed instead of being caught up: %v", id, h)
	case dataLost && (len(h.reports) > 1 || h.completed()):
		c.counts.excuse(wrongReport)
	case h.wasReportedByBoth():
		c.counts.excuse(reportedByBoth)
	case len(h.reports) > 1:
		c.Errorf("%v was reported twice: %v", id, h)
	case slices.ContainsFunc(h.runs, func(r *attempt) bool { return r.complete && !r.hadFault() }):
		c.Errorf("%v was reported as lost, but completed: %v", id, h)
	case h.reports[0] == "lost" && j.attempts > 1 && !dataLost &&
		!h.hasState(strconv.Itoa(j.attempts)) && !c.mayBeCanceled(id.job, h, h.reportedAt):
		c.Errorf("%v was reported as lost, but had attempts left: %v", id, h)
	}
}

// isBeyondCatchUp reports whether a tick was too old to be caught up when it was reported, or
// whether too many later ticks had not run on time either.
func (c *checker) isBeyondCatchUp(j jobConfig, id tickID, h *tickLog) bool {
	at, later := time.UnixMilli(id.at), 0
	for _, next := range j.due(at, h.reportedAt) {
		if runs := c.logOf(tickID{j.name, next.UnixMilli()}).runs; len(runs) == 0 || runs[0].Missed ||
			runs[0].Attempt > 1 {
			later++
		}
	}
	within := catchUpWithin
	if c.onLocker && !j.catchUpMissed {
		within = repeatWithin
	}
	return later >= j.catchUp || h.reportedAt.Sub(at) > within-time.Second
}

// checkUnresolved checks that an unresolved tick has a cause: its reporter failed, most nodes
// restarted, or no remaining replica can know that it was due.
func (c *checker) checkUnresolved(id tickID, h *tickLog) {
	at := time.UnixMilli(id.at)
	restarted := c.restarted(at, c.reportDeadline(at, h))
	var why *excuse
	switch {
	case c.reporterWasLost(h, restarted):
		why = reporterGone
	case bits.OnesCount64(restarted) >= c.majority():
		why = restartBeforeReport
	default:
		c.counts.unreported.Add(1)
		c.failAround(id, at, "was lost but not reported (nodes restarted: %b)", restarted)
		return
	}
	c.counts.excuseUnreported(unreportedTick{why: why, started: len(h.runs) > 0})
}

// reportDeadline returns when a tick must have been reported: at the end of the first period of
// reportWithin, after the tick's last event, in which all nodes were healthy.
func (c *checker) reportDeadline(at time.Time, h *tickLog) time.Time {
	times := []time.Time{at.Add(grace)}
	for _, when := range h.commitTimes {
		times = append(times, when)
	}
	for _, r := range h.runs {
		times = append(times, r.ended)
	}
	last := slices.MaxFunc(times, time.Time.Compare)
	bad := slices.Concat(c.nodeFaults, c.outages)
	slices.SortFunc(bad, func(a, b fault) int { return a.from.Compare(b.from) })
	for _, s := range bad {
		if s.from.Before(last.Add(reportWithin)) && s.to.After(last) {
			last = s.to
		}
	}
	return last.Add(reportWithin)
}

// restarted returns the nodes that restarted between two times, one bit per node.
func (c *checker) restarted(from, to time.Time) (nodes uint64) {
	for _, s := range c.nodeFaults {
		if during([]fault{s}, from, to) {
			nodes |= s.restarts
		}
	}
	return nodes
}

// reporterWasLost reports whether a process was disconnected while it committed the tick as not
// run, and was gone before it could retry. If that commit may have reached a majority, no other
// replica reports the tick.
func (c *checker) reporterWasLost(h *tickLog, restarted uint64) bool {
	for m, at := range h.commitTimes {
		p := c.processes[vote.Identity(m.owner)]
		if !m.isRun() && bits.OnesCount64(h.commits[m]|restarted) >= c.majority() &&
			p.goneBy(c.reportDeadline(at, h)) {
			return true
		}
	}
	return false
}

// wasSkipped reports whether a majority of the nodes stored the tick as skipped.
func (h *tickLog) wasSkipped(nodes int) bool {
	for m := range h.commits {
		if m.state == "skip" && h.onMajority(m, nodes) {
			return true
		}
	}
	return false
}

// hasState reports whether any node stored a commit with this state.
func (h *tickLog) hasState(state string) bool {
	for m := range h.commits {
		if m.state == state {
			return true
		}
	}
	return false
}
