package ticksim

import (
	"slices"
	"time"
)

// This file has all that TestTakeover excuses. Each excuse function returns its reason, or "".

// excuseRepeat excuses the second run of a tick. A standby must never take over such a tick.
func (c *takeoverChecker) excuseRepeat(run *gocronCall) string {
	if run.led && run.lateness() > guard {
		return "gocron asked the leader later than the guard"
	}
	return ""
}

// excuseOverlap excuses a run that starts during an earlier one on another replica. An Elector
// that gives up its lease of its own accord has no excuse.
func (c *takeoverChecker) excuseOverlap(earlier, run *gocronCall) string {
	if anyWithin(earlier.by.history.leaves, earlier.asked, run.answered) {
		return "the old leader had crashed, lost the lease, or called Close or Resign"
	}
	return ""
}

// excuseSilence excuses a tick that has neither a run nor a warning.
func (c *takeoverChecker) excuseSilence(tick gocronTick) string {
	if why := c.excuseUnseen(tick); why != "" {
		return why
	}
	_, named := c.warningOf(tick)
	switch {
	case c.wasPaused(tick):
		return "the leader had called StopJobs, and then called Start"
	case c.single:
	case named:
		return "the replica that knew of it crashed before its warning"
	case !c.hadReplica(tick):
		return "no replica's gocron was running"
	}
	return ""
}

// excuseCost excuses a tick that has cost more than the row of its event allows.
func (c *takeoverChecker) excuseCost(tick gocronTick) string {
	if why := c.excuseUnseen(tick); why != "" {
		return why
	}
	switch {
	case c.wasQueuedOnStandby(tick), c.wasDroppedOnStandby(tick):
		return "it was queued or dropped on a standby, behind a call that waited in vain"
	case c.metFormerLeader(tick):
		return "the new leader had led before, and its call could be for a tick of another leader"
	}
	return ""
}

// excuseUnseen excuses a loss that a standby can neither prevent nor see.
func (c *takeoverChecker) excuseUnseen(tick gocronTick) string {
	switch {
	case c.wasUpdated(tick):
		return "an Update met a call of its job"
	case c.metBusyLeader(tick):
		return "it had to wait for a run on the leader"
	case c.wasInterrupted(tick):
		return "the leader failed or stopped while it started jobs"
	case c.wasPassedByANewLeader(tick):
		return "a new replica's clock was past it, and that replica led before the others got to it"
	}
	return ""
}

// wasQueuedOnStandby reports whether gocron kept the tick from a standby until an earlier call had
// waited for the whole limit of WithTakeover.
func (c *takeoverChecker) wasQueuedOnStandby(tick gocronTick) bool {
	return slices.ContainsFunc(c.callsOf[tick], func(call *gocronCall) bool {
		return slices.ContainsFunc(c.calls, func(earlier *gocronCall) bool {
			expired := earlier.err != nil && earlier.answered-earlier.asked >= takeoverLimit
			return expired && earlier.by == call.by && (call.began-earlier.answered).Abs() < guard/2
		})
	})
}

// wasDroppedOnStandby reports whether the tick was due while the next leader's previous call for
// the job waited for the whole limit of WithTakeover. gocron sets no timer meanwhile.
func (c *takeoverChecker) wasDroppedOnStandby(tick gocronTick) bool {
	return slices.ContainsFunc(c.calls, func(earlier *gocronCall) bool {
		expired := earlier.err != nil && earlier.answered-earlier.asked >= takeoverLimit
		due := tick.at - earlier.by.skew
		wasWaiting := earlier.job == tick.job && earlier.asked < due && due <= earlier.answered
		return expired && wasWaiting && earlier.by == c.nextLeader(tick)
	})
}

// nextLeader returns the replica that has started the first run after a tick was due, or nil.
func (c *takeoverChecker) nextLeader(tick gocronTick) *gocronReplica {
	isLater := func(run *gocronCall) bool { return run.answered > tick.at }
	if i := slices.IndexFunc(c.runs, isLater); i >= 0 {
		return c.runs[i].by
	}
	return nil
}

// metFormerLeader reports whether the next leader has refused the tick after a run in an earlier
// term, with no call since then for the job of that run.
//
// Suppose that a replica starts a run at 03:01:03, and resigns. Its successor runs a job at
// 03:01:17, and fails. The first replica's call of 03:02:03 can then be for an old tick that has
// waited behind its run, and that the successor has started.
func (c *takeoverChecker) metFormerLeader(tick gocronTick) bool {
	return slices.ContainsFunc(c.callsOf[tick], func(call *gocronCall) bool {
		return call.by == c.nextLeader(tick) && slices.ContainsFunc(c.runs, func(run *gocronCall) bool {
			between := func(other *gocronCall) bool {
				return run.asked < other.asked && other.asked < call.asked
			}
			askedAgain := slices.ContainsFunc(c.calls, func(other *gocronCall) bool {
				return other.by == run.by && other.job == run.job && between(other)
			})
			otherLed := slices.ContainsFunc(c.runs, func(other *gocronCall) bool {
				return other.by != run.by && between(other)
			})
			return run.by == call.by && otherLed && !askedAgain
		})
	})
}

// wasPassedByANewLeader reports whether a replica has started after the tick by its own clock, but
// has run a job before the tick was due on the others. Its mark then ends their calls.
func (c *takeoverChecker) wasPassedByANewLeader(tick gocronTick) bool {
	calls := c.callsOf[tick]
	return len(calls) > 0 && slices.ContainsFunc(c.runs, func(run *gocronCall) bool {
		wasEarlier := func(call *gocronCall) bool { return call.asked+confirmTime < run.asked }
		startedLater := run.by.history.started > tick.at-run.by.skew
		return startedLater && !slices.ContainsFunc(calls, wasEarlier)
	})
}

// wasUpdated reports whether an Update has canceled a call for the tick, or for one just before.
// The end of that call moves the new job's timer on, and so does a call that has begun meanwhile.
func (c *takeoverChecker) wasUpdated(tick gocronTick) bool {
	return slices.ContainsFunc(c.calls, func(call *gocronCall) bool {
		isMet := func(u gocronTick) bool {
			return u.job == tick.job && call.began <= u.at && u.at <= call.answered
		}
		if call.job != tick.job || call.at > tick.at || !slices.ContainsFunc(c.updates, isMet) {
			return false
		}
		end := call.answered
		for _, next := range c.calls {
			if next.by == call.by && next.job == call.job && next.began <= call.answered {
				end = max(end, next.answered)
			}
		}
		return tick.at <= end+c.skew+c.jobs[tick.job].period
	})
}

// metBusyLeader reports whether a leader's gocron has fired the tick while runs took up its job's
// singleton, or all slots. gocron then skips or queues it, as it would without an Elector.
func (c *takeoverChecker) metBusyLeader(tick gocronTick) bool {
	nextLeader := c.nextLeader(tick) // for a tick between two terms
	busy := make(map[*gocronReplica]uint)
	for _, run := range c.runs {
		due := tick.at - run.by.skew
		led, fired := run.by.history.firedAsLeader[tick]
		isLeader := led || (fired && run.by == nextLeader)
		if !isLeader || run.began > due+confirmTime || c.ended(run) < due {
			continue
		}
		busy[run.by]++
		ownRun := run.job == tick.job && run.at != tick.at && c.jobs[tick.job].singleton != 0
		if ownRun || busy[run.by] == c.limit {
			return true
		}
	}
	return false
}

// wasInterrupted reports whether a leader has stored a mark at about the time of the tick, and has
// failed or stopped before it got to the tick. A standby cannot see for which job a mark was.
func (c *takeoverChecker) wasInterrupted(tick gocronTick) bool {
	return slices.ContainsFunc(c.calls, func(call *gocronCall) bool {
		r := call.by
		mark := call.asked + r.skew
		mayHaveMarked := call.led || call.err == nil
		if !mayHaveMarked || (mark-tick.at).Abs() > guard+confirmTime {
			return false
		}
		burst := time.Duration(len(c.jobs))*r.perCall + confirmTime
		until := max(tick.at-r.skew+burst, call.asked+confirmTime)
		faults := slices.Concat(r.history.halts, r.history.leaves)
		return anyWithin(faults, call.asked, until)
	})
}

// wasPaused reports whether the tick was due between a leader's calls of StopJobs and Start.
func (c *takeoverChecker) wasPaused(tick gocronTick) bool {
	return slices.ContainsFunc(c.all, func(r *gocronReplica) bool {
		return slices.ContainsFunc(r.history.pauses, func(p [2]time.Duration) bool {
			return p[0] <= tick.at-r.skew && tick.at-r.skew <= p[1]
		})
	})
}

// hadReplica reports whether any replica was running when the tick was due by its clock.
func (c *takeoverChecker) hadReplica(tick gocronTick) bool {
	return slices.ContainsFunc(c.all, func(r *gocronReplica) bool {
		due := tick.at - r.skew
		return r.history.started <= due && due < r.history.ended
	})
}

func anyWithin(times []time.Duration, from, to time.Duration) bool {
	return slices.ContainsFunc(times, func(at time.Duration) bool { return from <= at && at <= to })
}
