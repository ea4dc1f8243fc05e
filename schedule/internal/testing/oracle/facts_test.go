package oracle

import (
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// This file answers the questions of rules and allowances from what the program has done.

// due returns the time of the tick's first timer.
func (k *tick) due() time.Duration {
	if len(k.timers) == 0 {
		return k.at
	}
	due := forever
	for _, t := range k.timers {
		due = min(due, t.due)
	}
	return due
}

// dueFor returns when the tick was due for a version.
func (k *tick) dueFor(v *version) time.Duration {
	if i := slices.IndexFunc(k.timers, func(t timer) bool { return t.version == v }); i >= 0 {
		return k.timers[i].due
	}
	return k.due()
}

func (k *tick) lastRun() run { return k.runs[len(k.runs)-1] }

// ownRuns returns the runs that no Rerun has asked for.
func (k *tick) ownRuns() []run {
	return filter(k.runs, func(r run) bool { return !r.started.Tick.Rerun })
}

// fired returns the timers whose schedulers were running, and left time for a claim.
func (k *tick) fired() []timer {
	return filter(k.timers, func(t timer) bool { return t.isUp(t.due, t.due+claimTime) })
}

func (t timer) isOnSchedule() bool { return slices.Contains(t.calendar, t.due) }

// next returns the following time of the timer's version.
func (t timer) next() time.Duration {
	later := filter(t.times, func(at time.Duration) bool { return at > t.due })
	return slices.Min(append(later, forever))
}

func (r run) isUnfinished() bool { return r.ending == interrupted || r.ending == killed }

// returnedAtExit reports whether the process ended while the run's result was on its way.
func (r run) returnedAtExit() bool {
	return r.ending == returned &&
		r.version.process.wasKilledIn(period{r.end - claimTime, r.end + claimTime})
}

// locked returns the time for which the run can have held its lock.
func (r run) locked() period {
	if r.ending == killed {
		return period{r.start - claimTime, r.end + lockTTL}
	}
	return period{r.start - claimTime, r.end + claimTime}
}

// metRun reports whether another run of the job held the lock while the tick could be claimed.
func (a *audit) metRun(k *tick) bool {
	claim := period{k.due(), a.waitEnd(k) + claimTime}
	if len(k.fired()) == 0 {
		claim.end += grace
	}
	return a.hasOtherRun(k, claim)
}

// hasOtherRun reports whether the run of another tick can have held the lock in a period.
func (a *audit) hasOtherRun(k *tick, when period) bool {
	return slices.ContainsFunc(a.runs, func(r run) bool {
		return !r.started.Tick.At.Equal(a.at(k.at)) && r.locked().meets(when)
	})
}

// isMissed reports whether a tick was neither started within its Grace, nor skipped or paused.
func (k *tick) isMissed() bool {
	if runs := k.ownRuns(); len(runs) > 0 {
		return runs[0].started.Tick.Missed
	}
	if k.stored.Tick.Rerun && len(k.fired()) > 0 { // the record no longer shows a skip or a pause
		return len(k.reports) > 0
	}
	switch k.stored.Fate {
	case schedule.FateSkipped, schedule.FatePaused:
		return false
	case schedule.FateNoResult: // a listener has skipped its run, which may have been a catch-up
		isLate := k.stored.Began.Sub(k.stored.Tick.At) > k.due()-k.at+grace
		return len(k.reports) > 0 || (len(k.fired()) == 0 && isLate)
	}
	return !k.manual
}

// previous returns the last tick of the schedule before k, or nil.
func (a *audit) previous(k *tick) *tick {
	for _, other := range slices.Backward(a.ticks) {
		isExtra := len(other.timers) > 0 && !slices.ContainsFunc(other.timers, timer.isOnSchedule)
		if other.at < k.at && !other.manual && !isExtra {
			return other
		}
	}
	return nil
}

// isStoredAsReported reports whether a replica has stored the tick as missed, and has lived to report
// it. The token is the time of that claim.
func (a *audit) isStoredAsReported(k *tick) bool {
	closed := time.UnixMicro(int64(k.stored.Tick.Token)).Sub(a.Origin)
	commit := period{closed - claimTime, closed + claimTime}
	return k.stored.Fate == schedule.FateMissed && closed > 0 && !a.acts(commit, deploy) &&
		!a.wasKilledIn(commit)
}

// warned reports whether the log has a warning about the job in a period, with the given words.
func (a *audit) warned(words string, when period) bool {
	return slices.ContainsFunc(a.got.notices, func(n notice) bool {
		return a.trial.job(n.job).Name == a.job.Name && when.has(n.at) &&
			strings.Contains(n.warning, words)
	})
}

// graceEnd returns until when a tick can start at most.
func (a *audit) graceEnd(k *tick) time.Duration {
	waits := a.LimitMode == gocron.LimitModeWait || a.job.Twin != 0 ||
		a.singletonMode(a.job) == gocron.LimitModeWait
	if !waits {
		return k.due() + grace
	}
	return min(a.nextDue(k), k.due()+time.Hour)
}

// nextDue returns when the following tick was due.
func (a *audit) nextDue(k *tick) time.Duration {
	for _, next := range a.ticks {
		if next.at > k.at && slices.ContainsFunc(next.timers, timer.isOnSchedule) && a.job.Twin == 0 {
			return next.due()
		}
	}
	return forever
}

// staysUp reports whether a replica had the job for the given length without a break, after a time.
func (a *audit) staysUp(after, length time.Duration) bool {
	return a.staysUpIn(period{after, forever}, length)
}

func (a *audit) staysUpIn(when period, length time.Duration) bool {
	return slices.ContainsFunc(a.versions, func(v *version) bool {
		return slices.ContainsFunc(v.uptimes(), func(up period) bool {
			return min(up.end, when.end)-max(up.start, when.start) >= length
		})
	})
}

// returnsIn reports whether a replica got the job in the given period, and kept it for a while.
func (a *audit) returnsIn(when period) bool {
	return slices.ContainsFunc(a.versions, func(v *version) bool {
		return slices.ContainsFunc(v.uptimes(), func(up period) bool {
			return when.has(up.start) && up.end-up.start > promptly
		})
	})
}

// wasKilledIn reports whether a process with the job was killed in the given period.
func (a *audit) wasKilledIn(when period) bool {
	return slices.ContainsFunc(a.versions, func(v *version) bool {
		return v.process.wasKilledIn(when)
	})
}

// lostItsClaimant reports whether a process was killed during the claim of a tick that no other
// process has run, except in a rerun.
func (a *audit) lostItsClaimant(k *tick) bool {
	claim := period{k.due(), k.due() + claimTime}
	return a.wasKilledIn(claim) && !slices.ContainsFunc(k.ownRuns(), func(r run) bool {
		return !r.version.process.wasKilledIn(claim)
	})
}

// gave reports whether an operator's command was in effect at some time of a period.
func (a *audit) gave(v verb, when period) bool {
	return slices.ContainsFunc(a.commands, func(c command) bool {
		return c.Verb == v && c.err == nil && c.meets(when)
	})
}

// acts reports whether the program has begun one of the given actions on the job in a period.
func (a *audit) acts(when period, verbs ...verb) bool {
	return slices.ContainsFunc(a.actionsOn(a.job, verbs...), func(x action) bool {
		return when.has(x.At)
	})
}

// isPaused reports whether a pause has met a call for the tick, or the time that the scans know.
func (a *audit) isPaused(k *tick) bool {
	meetsCall := func(t timer) bool { return a.gave(pause, period{t.due, a.callEnd(k, t)}) }
	calls := append(k.fired(), filter(k.timers, a.isHandedOver)...)
	return slices.ContainsFunc(calls, meetsCall) || a.isDueInPause(k)
}

// isHandedOver reports whether an Update has canceled a timer's claim, and left its tick to the new
// version.
func (a *audit) isHandedOver(t timer) bool {
	return t.isUp(t.due, t.due) && a.acts(period{t.due, t.due + claimTime}, update) &&
		!a.updateChangesTimes()
}

// updateChangesTimes reports whether an Update can give the job other times without an edit.
func (a *audit) updateChangesTimes() bool {
	return a.isUnaligned(a.job) || a.job.isOneTime() || a.job.MovesStart || a.job.DropsStart
}

// isDueInPause takes the start of an interval for its due time if each process has its own.
func (a *audit) isDueInPause(k *tick) bool {
	if a.countsFromStart(a.job) {
		return a.gave(pause, period{k.at, k.at})
	}
	return a.gave(pause, period{k.due(), k.due()})
}

func (a *audit) asksForManualRuns() bool {
	return a.job.runsAtStart() || a.job.RunsAgain || a.does(a.job, runNow) ||
		a.gave(trigger, period{0, forever})
}

// mayRepeat reports whether some version of the job has RepeatUnfinished.
func (a *audit) mayRepeat() bool {
	return slices.ContainsFunc(a.versions, func(v *version) bool { return a.repeats(v.job) })
}

// isRepeatable reports whether a run's tick must start again if the run does not finish.
func (a *audit) isRepeatable(r run) bool {
	started := r.started.Tick
	return a.repeats(r.version.job) && !started.Manual && !started.Rerun && started.Attempt < maxStarts
}

// missEnd returns from when a tick that has not run counts as missed.
func (a *audit) missEnd(k *tick) time.Duration {
	if a.isUnaligned(a.job) {
		return a.graceEnd(k) + k.at + k.timers[0].Every - k.due()
	}
	return a.graceEnd(k)
}

// stopsBeforeReport reports whether the job has a stop time, and each replica that fires a regular
// tick after the start of an open tick stops before it has had the time for a report. Their
// successors lack the job, because gocron removes a job that has no tick left.
func (a *audit) stopsBeforeReport(open period) bool {
	canReport := func(t timer) bool {
		return t.isOnSchedule() && t.isUp(t.due, max(t.due, open.end+reportDelay))
	}
	return a.job.StopAt != 0 && !slices.ContainsFunc(a.ticks, func(later *tick) bool {
		return later.due() > open.start && slices.ContainsFunc(later.fired(), canReport)
	})
}

// scheduleChanges returns the actions that end the job's schedule after the given time. An Update
// or a reload does so only after an edit, because it restores the first times.
func (a *audit) scheduleChanges(after time.Duration) []verb {
	verbs := []verb{edit, remove, removeByTag, cancelContext}
	if a.acts(period{0, after}, edit) {
		return append(verbs, update, reload)
	}
	return verbs
}

// changesBeforeReport reports whether the job loses its schedule while a tick is open, or before a
// replica has then had the time for a report.
func (a *audit) changesBeforeReport(open period) bool {
	changes := a.actionsOn(a.job, a.scheduleChanges(open.start)...)
	return slices.ContainsFunc(changes, func(x action) bool {
		return x.At >= open.start && !a.staysUpIn(period{open.end, x.At}, reportDelay)
	})
}

// needsScan reports whether an unfinished run has left its report or repeat to any replica.
func (a *audit) needsScan(r run) bool { return r.ending == killed || a.repeats(r.version.job) }

// freeAfter returns from when neither a later run nor a pause delays a repeat or a catch-up.
func (a *audit) freeAfter(free time.Duration) time.Duration {
	if !a.mayRepeat() {
		return free
	}
	for _, r := range a.runs {
		if !a.staysUpIn(period{free, r.start}, lockTTL+scanInterval) {
			free = max(free, r.end)
		}
	}
	for _, c := range a.commands {
		if c.Verb == pause {
			free = max(free, c.end)
		}
	}
	return free
}

// firstLateStart returns the first tick that gocron has left out, and that may still start because
// the job is back within Grace. Plain gocron lacks that run, and whatever follows from it.
func (a *audit) firstLateStart() time.Duration {
	for _, k := range a.ticks {
		isLeftOut := !k.manual && (len(k.fired()) == 0 || isDroppedByLimit(a, k))
		if isLeftOut && a.mayStartLate(a.job) && a.returnsIn(period{k.due(), k.due() + grace}) {
			return k.at
		}
	}
	return forever
}
