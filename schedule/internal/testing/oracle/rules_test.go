package oracle

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// A fault is a way in which a tick can break a rule.
type fault string

const (
	notRun        fault = "not run although a replica was up"
	notRunInGrace fault = "not run although a replica came within Grace"
	notCaughtUp   fault = "not caught up"
	notRepeated   fault = "not repeated"
	silentMiss    fault = "missed without a report"
	silentSkip    fault = "skipped without a warning"
	skippedEarly  fault = "skipped although it could wait"
	silentLoss    fault = "unfinished without a report"

	runsUndue   fault = "runs although it was never due"
	runsLate    fault = "starts late"
	runsTwice   fault = "starts again"
	runsInPause fault = "runs although it was paused"
	overlaps    fault = "overlaps another run"
	wrongTime   fault = "has a wrong Tick.Local"
	wrongDelay  fault = "has a wrong Late"
	wrongZone   fault = "has a Tick.Local in another zone"

	reportedUndue fault = "reported although it was never due"
	droppedReport fault = "stored as reported without a report"
	reportedTwice fault = "reported twice"
	falseMiss     fault = "falsely reported as missed"
	falseLoss     fault = "falsely reported as lost"
	countsTooMany fault = "reported with too many earlier ticks"
	wrongHistory  fault = "stored wrongly"
)

// safetyFaults are wrong in any program. Their rules need no model of gocron's queues.
var safetyFaults = []fault{runsTwice, overlaps, runsInPause, reportedTwice, falseMiss}

// check applies all rules, and returns the violations.
func (a *audit) check() []string {
	for _, k := range a.ticks {
		if len(k.runs) > 0 {
			a.checkStarts(k)
			a.checkEnd(k)
		} else if len(k.timers) > 0 {
			a.checkAbsence(k)
		}
		a.checkReports(k)
		if !a.isStoredTruly(k) {
			a.flag(k, wrongHistory)
		}
	}
	a.checkOverlaps()
	for _, c := range a.commands {
		a.checkCommand(c)
	}
	for _, v := range a.versions {
		for _, at := range filter(v.requests, v.wanted.has) {
			a.checkRequest(timer{v, at})
		}
	}
	a.checkLog()
	return a.violations
}

// checkAbsence demands a reason and a report for a tick that was due and has not run.
func (a *audit) checkAbsence(k *tick) {
	fate := k.stored.Fate // isStoredTruly checks its reason
	if fate == schedule.FateSkipped {
		a.checkSkip(k)
		return
	}
	if fate == schedule.FateNoResult || a.isPaused(k) {
		return
	}
	if len(k.reports) == 0 {
		a.flag(k, silentMiss)
	}
	if len(k.fired()) > 0 {
		a.flag(k, notRun)
	}
	keepsCall := func(t timer) bool { return t.process.isUp(t.due, a.callEnd(k, t)) }
	isLeft := fate != schedule.FateLost && !slices.ContainsFunc(k.fired(), keepsCall)
	if isLeft && a.returnsIn(period{k.due(), k.due() + grace - promptly}) {
		a.flag(k, notRunInGrace)
	}
	if a.repeats(a.job) && len(k.reports) > 0 {
		a.flag(k, notCaughtUp)
	}
}

// checkSkip demands a warning, and that a tick that may wait for a run has done so. The log sums up
// its warnings, so a process that is killed can lose some.
func (a *audit) checkSkip(k *tick) {
	later := period{k.due(), forever}
	if !a.warned("skipped", later) && !a.wasKilledIn(later) {
		a.flag(k, silentSkip)
	}
	graceEnd := min(a.graceEnd(k), k.timers[0].next()) // even if the job is gone by then
	if a.waitsForRun(a.job) && !a.job.isOneTime() && a.waitEnd(k)+2*promptly < graceEnd {
		a.flag(k, skippedEarly)
	}
}

// checkRequest demands a run or a warning for a manual run that a process has asked for.
func (a *audit) checkRequest(asked timer) {
	later := period{asked.due, forever}
	hasRun := slices.ContainsFunc(a.ticks, func(k *tick) bool {
		return k.manual && k.stored.Replica == asked.process.name && later.has(k.at+claimTime)
	}) || slices.ContainsFunc(a.runs, func(r run) bool {
		return r.started.Tick.Manual && r.version.process == asked.process && later.has(r.start)
	})
	// The call lives only in gocron's queue.
	call := &tick{at: forever, timers: []timer{asked}}
	wait := period{asked.due, a.waitEnd(call) + promptly}
	isRemoved := a.acts(wait, remove, removeByTag, reload) || wait.has(a.job.StopAt) ||
		hasUsedItsRuns(a, call)
	if !hasRun && !isRemoved && !asked.process.wasKilledIn(wait) && !a.warned("manual run", later) {
		a.failf("RunNow at %v has neither a run nor a warning", asked.due)
	}
}

func (a *audit) checkStarts(k *tick) {
	runs := k.ownRuns()
	if len(runs) < len(k.runs) && !a.gave(rerun, period{k.at, forever}) {
		a.flag(k, runsTwice)
	}
	for i := 1; i < len(runs); i++ {
		if k.manual || !a.repeats(runs[i].version.job) || !runs[i-1].isUnfinished() || i >= maxStarts {
			a.flag(k, runsTwice)
		}
	}
	switch {
	case k.manual && a.asksForManualRuns(), len(runs) == 0:
	case len(k.timers) == 0:
		a.flag(k, runsUndue)
	default:
		a.checkTime(k, runs[0])
	}
}

// checkTime checks when the first run of a tick starts, and what it learns about its time.
func (a *audit) checkTime(k *tick, r run) {
	due := k.dueFor(r.version)
	if a.gave(pause, period{due, due}) {
		a.flag(k, runsInPause)
	}
	if !(period{due, due + promptly}).has(r.start) {
		a.flag(k, runsLate)
	}
	local := r.started.Tick.Local()
	if (r.start - due - r.started.Late).Abs() > claimTime {
		a.flag(k, wrongDelay)
	}
	if !local.Equal(a.at(due)) {
		a.flag(k, wrongTime)
	}
	if a.job.Kind != zonedCrontab && local.Location().String() != a.Origin.Location().String() {
		a.flag(k, wrongZone)
	}
}

// checkEnd demands a repeat or a report if the last run of a tick has not finished.
func (a *audit) checkEnd(k *tick) {
	last := k.lastRun()
	switch {
	case !last.isUnfinished():
	case !slices.ContainsFunc(k.reports, func(r report) bool { return r.at >= last.end }):
		a.flag(k, silentLoss)
	case a.isRepeatable(last):
		a.flag(k, notRepeated)
	}
}

func (a *audit) checkReports(k *tick) {
	if reruns := len(k.runs) - len(k.ownRuns()); len(k.reports) > 1+reruns {
		a.flag(k, reportedTwice)
	}
	if len(k.reports) == 0 && a.isStoredAsReported(k) {
		a.flag(k, droppedReport)
	}
	for _, r := range k.reports {
		before := filter(k.runs, func(x run) bool { return x.start <= r.at })
		switch {
		case r.isOfLoss():
			if len(before) == 0 || !before[len(before)-1].isUnfinished() {
				a.flag(k, falseLoss)
			}
		case len(k.ownRuns()) > 0 || a.isDueInPause(k):
			a.flag(k, falseMiss)
		case len(k.timers) == 0:
			a.flag(k, reportedUndue)
		}
	}
}

// isStoredTruly reports whether the history agrees with what has happened to a tick.
func (a *audit) isStoredTruly(k *tick) bool {
	if len(k.runs) > 0 {
		return a.describes(k.stored, k.lastRun())
	}
	switch k.stored.Fate {
	case schedule.FateSkipped:
		return a.metRun(k) && len(k.reports) == 0
	case schedule.FatePaused:
		return a.isPaused(k)
	case schedule.FateMissed:
		return len(k.timers) > 0 || len(k.reports) > 0
	case schedule.FateUnknown, schedule.FateOpen:
		return len(k.reports) == 0
	}
	return false
}

// describes reports whether a record has the result of a run.
func (a *audit) describes(stored schedule.TickRecord, r run) bool {
	isRepeatable := a.isRepeatable(r)
	want := schedule.FateSucceeded
	switch {
	case r.ending == killed, r.ending == interrupted && isRepeatable:
		return stored.Fate == schedule.FateLost || (isRepeatable && stored.Fate == schedule.FateOpen)
	case r.failed, r.ending == interrupted:
		want = schedule.FateFailed
	case r.ending == endedEarly:
		want = schedule.FateNoResult
	}
	hasTimes := stored.Began.Sub(a.at(r.start)).Abs() < claimTime &&
		(stored.Took-r.end+r.start).Abs() < claimTime
	hasError := r.err == nil || strings.Contains(stored.Err, r.err.Error())
	return stored.Fate == want && hasTimes && hasError && stored.Replica == r.version.process.name &&
		stored.Tick.Attempt == r.started.Tick.Attempt &&
		strings.Contains(stored.Err, "interrupted") == (r.ending == interrupted)
}

func (a *audit) checkOverlaps() {
	for i := 1; i < len(a.runs); i++ {
		earlier, later := a.runs[i-1], a.runs[i]
		if later.start < earlier.end || later.started.Tick.Token <= earlier.started.Tick.Token {
			a.flag(a.tickOf(later.started.Tick), overlaps)
		}
	}
}

// checkCommand compares the answer to an operator with the runs.
func (a *audit) checkCommand(c command) {
	during := filter(a.runs, func(r run) bool { return r.locked().meets(c.period) })
	isTrue := true
	switch {
	case c.Verb == cancelRun:
		isTrue = !slices.ContainsFunc(during, func(r run) bool {
			return a.job.Signature.obeysGocron() && r.start < c.start && r.end > c.end+time.Second
		})
	case errors.Is(c.err, schedule.ErrTickOverlap):
		isTrue = len(during) > 0 || a.wasKilledIn(period{c.start - lockTTL, c.end})
	case c.Verb == trigger && errors.Is(c.err, schedule.ErrNotStarted):
		mayRefuse := a.job.Runs > 0 || a.job.isOneTime() || a.job.StopAt != 0 || a.Limit > 0
		isTrue = mayRefuse || !a.staysUpIn(c.period, c.end-c.start)
	case c.Verb != pause && c.err == nil:
		isTrue = a.job.SkipsBeat > 0 || slices.ContainsFunc(during, func(r run) bool {
			return r.started.Tick.Token == c.tick.Token && r.started.Tick.At.Equal(c.tick.At)
		})
	}
	if !isTrue {
		a.failf("%s at %v returns %v, which does not fit the runs", c.Verb, c.start, c.err)
	}
}

// checkLog demands one error for each failed run, and no warning about a job without a cause.
func (a *audit) checkLog() {
	lines := filter(a.got.notices, func(n notice) bool {
		return a.trial.job(n.job).Name == a.job.Name && !isDropped(a.trial, a.job, n) &&
			!isOwnLimit(a.trial, a.job, n)
	})
	logged := len(filter(lines, func(n notice) bool { return n.level == slog.LevelError }))
	failed := filter(a.runs, func(r run) bool { return r.failed })
	least := len(filter(failed, func(r run) bool { return r.ending == returned }))
	if logged < least || logged > len(failed) {
		a.failf("got %d errors in the log, want %d to %d", logged, least, len(failed))
	}
	if len(lines) > logged && a.Eventful && a.isUntroubled() { // a comparison is stricter
		a.failf("warned without a cause: %v", lines)
	}
}

// isUntroubled reports whether the job needs no advice, and has had only ticks that ran as planned.
func (a *audit) isUntroubled() bool {
	j := a.job
	needsAdvice := j.isRefused() || j.Twin != 0 || j.Signature == requestContext ||
		(a.Repeats && !a.repeats(j))
	hasManualRuns := a.asksForManualRuns() || len(a.commands) > 0
	if slices.ContainsFunc(a.runs, run.returnedAtExit) {
		return false
	}
	return !needsAdvice && !hasManualRuns && !slices.ContainsFunc(a.ticks, func(k *tick) bool {
		return len(k.runs) != 1 || k.runs[0].ending != returned || k.runs[0].start > k.due()+promptly ||
			a.acts(period{k.due(), k.due() + claimTime}, update, edit, reload, remove,
				stopJobs, deploy, exit)
	})
}
