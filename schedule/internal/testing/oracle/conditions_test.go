package oracle

import (
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// This file says when each allowance applies.

func hasLimitedRuns(a *audit, _ *tick) bool  { return a.job.Runs > 0 }
func neverStartsLate(a *audit, _ *tick) bool { return !a.canStartLate(a.job) }

func isCanceled(a *audit, k *tick) bool { return a.gave(cancelRun, period{k.at, k.reports[0].at}) }

func countsFromItsStart(a *audit, _ *tick) bool { return a.countsFromStart(a.job) }

func hasUsedItsRuns(a *audit, k *tick) bool {
	return a.job.Runs > 0 && !slices.ContainsFunc(k.fired(), func(t timer) bool {
		runs := filter(a.runs, func(r run) bool {
			// gocron counts by ID, so the run of a claim that outlasts an Update counts for the new job.
			followsUpdate := r.version.process == t.process &&
				period{t.wanted.start, t.wanted.start + claimTime}.has(r.start)
			return (r.version == t.version || followsUpdate) && r.start <= a.waitEnd(k)+promptly
		})
		skips := filter(a.ticks, func(other *tick) bool { // gocron counts these too
			began := other.stored.Began.Add(claimTime).Sub(a.Origin)
			return len(other.runs) == 0 && isSkippedByListener(a, other) &&
				other.stored.Replica == t.process.name &&
				period{t.wanted.start, a.waitEnd(k) + promptly}.has(began)
		})
		return len(runs)+len(skips) < int(a.job.Runs)
	})
}

// callers returns the fired timers of a tick that has not run, without those whose replica has used
// its limited runs. If that leaves none, it returns them all, so that only hasUsedItsRuns applies.
func (a *audit) callers(k *tick) []timer {
	withRuns := filter(k.fired(), func(t timer) bool {
		return !hasUsedItsRuns(a, &tick{at: k.at, timers: []timer{t}})
	})
	if len(k.runs) > 0 || len(withRuns) == 0 {
		return k.fired()
	}
	return withRuns
}

// isDroppedByLimit needs a full scheduler on each replica that has fired the tick.
func isDroppedByLimit(a *audit, k *tick) bool {
	return a.LimitMode == gocron.LimitModeReschedule &&
		!slices.ContainsFunc(k.fired(), func(t timer) bool { return !a.isFull(t.process, t.due) })
}

// waited needs a timer that has fired in the process of the run.
func waited(a *audit, k *tick) bool {
	r := k.runs[0]
	return slices.ContainsFunc(k.timers, func(t timer) bool {
		return t.process == r.version.process && t.isUp(t.due, t.due) &&
			period{t.due, a.callEnd(k, t) + promptly}.has(r.start)
	})
}

// waitedForDeadClaim covers a replica that died with the run lock, before it had taken the tick.
func waitedForDeadClaim(a *audit, k *tick) bool {
	return a.waitsForRun(a.job) && a.wasKilledIn(period{k.due(), k.due() + claimTime}) &&
		period{k.due(), k.due() + lockTTL + promptly}.has(k.runs[0].start)
}

// waitedInVain needs each call for the tick to wait until Grace ends, its replica stops, or the job
// loses its times. An Update that keeps those times must keep the tick.
func waitedInVain(a *audit, k *tick) bool {
	changes := append(a.scheduleChanges(k.due()), reload)
	if a.updateChangesTimes() || isLastBeforeStop(a, k) { // gocron removes a job that has no tick left
		changes = append(changes, update)
	}
	return !slices.ContainsFunc(a.callers(k), func(t timer) bool {
		wait := period{t.due, a.callEnd(k, t) + promptly}
		isCutOff := wait.end >= a.graceEnd(k) || wait.has(a.job.StopAt) || a.acts(wait, changes...) ||
			!t.process.isUp(wait.start, wait.end)
		return a.runsEnd(k, a.queueEnd(t)) == t.due || !isCutOff
	})
}

// stoppedWhileDraining needs each replica that has fired the tick to drop it, or to lose the job
// while it lets the others go first. A replica that has stopped cleanly must have warned.
func stoppedWhileDraining(a *audit, k *tick) bool {
	couldRun := func(t timer) bool {
		isDropped := a.LimitMode == gocron.LimitModeReschedule && a.isFull(t.process, t.due)
		return !isDropped && t.isUp(t.due, a.callEnd(k, t)+promptly)
	}
	delay := period{k.due(), a.waitEnd(k) + promptly}
	needsWarning := !a.wasKilledIn(delay) && !a.acts(delay, update, edit, reload, remove) &&
		!delay.has(a.job.StopAt)
	return a.job.Signature == requestContext && !slices.ContainsFunc(a.callers(k), couldRun) &&
		(!needsWarning || a.warned("not run", period{k.due(), forever}))
}

// diedInClaim also covers a short run whose result was on its way.
func diedInClaim(a *audit, k *tick) bool {
	return k.stored.Fate == schedule.FateLost && a.lostItsClaimant(k)
}

func followsMiss(a *audit, k *tick) bool {
	previous := a.previous(k)
	return previous != nil && previous.isMissed()
}

func dependsOnStart(a *audit, _ *tick) bool { return a.job.MovesStart }

// isAtStartTime covers a run that only the start time causes, which each boot may compute anew.
func isAtStartTime(a *audit, k *tick) bool {
	first := k.timers[0]
	return first.due == first.StartAt && (a.job.isInterval() || !first.isOnSchedule())
}

// isHeldUp needs an obstacle on each replica that has come within Grace: at its first scan, and at
// each later one.
func isHeldUp(a *audit, k *tick) bool {
	inGrace := period{k.due(), k.due() + grace - promptly}
	return !slices.ContainsFunc(a.versions, func(v *version) bool {
		return slices.ContainsFunc(v.uptimes(), func(up period) bool {
			scan := period{up.start, up.start + promptly}
			for inGrace.has(up.start) && scan.end <= min(up.end, k.due()+grace) {
				if !a.holdsUp(k, v.process, scan) {
					return true
				}
				scan = period{scan.start + time.Second, scan.start + time.Second + scanInterval}
			}
			return false
		})
	})
}

// precedesMiss also counts a newer tick that still waits after the default Grace.
func precedesMiss(a *audit, k *tick) bool {
	return slices.ContainsFunc(a.ticks, func(later *tick) bool {
		taken := a.waitEnd(later)
		if runs := later.ownRuns(); len(runs) > 0 {
			taken = runs[0].start
		}
		isMissed := later.isMissed() || taken > later.at+grace
		return later.at > k.at && later.at < k.reports[0].at && isMissed
	})
}

func isOffSchedule(a *audit, k *tick) bool {
	return a.job.hasOwnCron() || (isAtStartTime(a, k) && !a.job.isInterval())
}

func hasNoWitness(a *audit, k *tick) bool {
	stays := func(t timer) bool { return t.isUp(t.due, a.graceEnd(k)+reportDelay) }
	return (a.job.isOneTime() || a.job.Stride > 1) && !slices.ContainsFunc(k.timers, stays)
}

func isGone(a *audit, k *tick) bool {
	open := period{k.due(), a.freeAfter(a.missEnd(k))}
	return a.stopsBeforeReport(open) || a.changesBeforeReport(open)
}

func isLastBeforeStop(a *audit, k *tick) bool {
	return a.job.StopAt != 0 && a.nextDue(k) >= a.job.StopAt
}

func changesInGrace(a *audit, k *tick) bool {
	return a.acts(period{k.due(), k.due() + grace}, a.scheduleChanges(k.due())...)
}

// wasNotListed reports whether no replica had the job between the last tick that its start time
// leaves out, and the given one.
func wasNotListed(a *audit, k *tick) bool {
	return !slices.ContainsFunc(a.versions, func(v *version) bool {
		return slices.ContainsFunc(v.uptimes(), func(up period) bool {
			return max(up.start+promptly, v.lastLeftOut()+scanInterval) < min(up.end, k.at)
		})
	})
}

func awaitedItsStart(a *audit, k *tick) bool { return a.job.StartAt != 0 && wasNotListed(a, k) }

func awaitsCatchUp(a *audit, k *tick) bool {
	return k.stored.Waiting && !a.staysUp(a.freeAfter(k.at+grace), reportDelay)
}

func missIsRecent(a *audit, k *tick) bool { return !a.staysUp(a.missEnd(k), reportDelay) }

// diedWithLimitedRuns covers a successor that uses up its runs before a scan.
func diedWithLimitedRuns(a *audit, k *tick) bool {
	return k.lastRun().ending == killed && a.job.Runs > 0
}

func isLeftToNobody(a *audit, k *tick) bool {
	return a.needsScan(k.lastRun()) && !a.staysUp(a.freeAfter(k.lastRun().end), reportDelay)
}

func isGoneAfterLoss(a *audit, k *tick) bool {
	free := a.freeAfter(k.lastRun().end)
	return a.needsScan(k.lastRun()) &&
		(a.stopsBeforeReport(period{free, free}) || a.changesBeforeReport(period{k.due(), free}))
}

func diedWithoutWitness(a *audit, k *tick) bool {
	return k.lastRun().ending == killed && hasNoWitness(a, k)
}

func startsInGrace(a *audit, k *tick) bool {
	return a.isTimelyLateStart(k) && !mayHaveRunElsewhere(a, k)
}

// isTimelyLateStart needs a replica that got the job within 30 s. Only a tick that is held up there
// gets the longer Grace of LimitModeWait.
func (a *audit) isTimelyLateStart(k *tick) bool {
	r, inGrace := k.runs[0], period{k.due(), k.due() + grace}
	beginsInGrace := func(up period) bool { return inGrace.has(up.start) }
	gotJob := slices.ContainsFunc(a.versions, func(v *version) bool { // a reload keeps the tick
		return v.process == r.version.process && v.wanted.start <= r.start &&
			slices.ContainsFunc(v.uptimes(), beginsInGrace)
	})
	wasHeldUp := r.start <= a.graceEnd(k) &&
		a.holdsUp(k, r.version.process, period{r.start - 2*scanInterval, r.start})
	return a.mayStartLate(a.job) && gotJob && (inGrace.has(r.start) || wasHeldUp)
}

// mayHaveRunElsewhere reports whether the nodes cannot have had the schedule when the tick was due,
// or the previous tick was missed and had not run by then.
func mayHaveRunElsewhere(a *audit, k *tick) bool {
	if !a.staysUpIn(period{0, k.due()}, claimTime) {
		return true
	}
	previous := a.previous(k)
	return previous != nil && len(previous.reports) > 0 && !previous.reports[0].isOfLoss() &&
		(len(previous.runs) == 0 || previous.runs[0].start > k.due())
}

// isCaughtUp needs the newest missed tick of the last hour. A tick that still waits after the default
// Grace counts as missed.
func isCaughtUp(a *audit, k *tick) bool {
	start := k.runs[0].start
	stillWaits := period{k.due() + grace, a.waitEnd(k) + promptly}.has(start)
	wasMissed := len(k.fired()) == 0 || isDroppedByLimit(a, k) || waitedInVain(a, k) || stillWaits
	isNewest := !slices.ContainsFunc(a.ticks, func(later *tick) bool {
		hasRun := len(later.runs) > 0 && later.runs[0].start < start
		return later.at > k.at && later.at+grace+promptly < start && later.isMissed() && !hasRun
	})
	isRepeat := a.wasKilledIn(period{k.at, k.at + claimTime})
	return a.mayRepeat() && ((wasMissed && isNewest && start <= k.at+time.Hour) || isRepeat)
}

// wasAway reports whether the tick was due after the program had removed the job, and before it
// added the job again.
func wasAway(a *audit, k *tick) bool {
	return slices.ContainsFunc(a.versions, func(v *version) bool {
		end := v.wanted.end
		isDue := func(due time.Duration) bool { return due > end && v.tickAt(due) == k.at }
		isBack := func(next *version) bool { return period{end, k.at}.has(next.wanted.start) }
		return a.acts(period{end, end}, remove, removeByTag, cancelContext) &&
			slices.ContainsFunc(v.times, isDue) && !slices.ContainsFunc(a.versions, isBack)
	})
}

func isMovedByRestart(a *audit, k *tick) bool {
	return countsFromItsStart(a, k) && slices.ContainsFunc(a.versions, func(v *version) bool {
		return v.wanted.start > a.Start+time.Second && v.tickAt(v.wanted.start) == k.at
	})
}

func isSkippedByListener(a *audit, k *tick) bool {
	beat := int(k.stored.Began.Add(claimTime).Sub(a.Origin) / a.Beat)
	return k.stored.Fate == schedule.FateNoResult && beat > 0 && beat == a.job.SkipsBeat
}
