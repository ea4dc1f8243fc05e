package recovery

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// This file decides what happens to one past tick. It is pure: facts.go gathers its input, and
// backlog.go applies its output. The table in decide_test.go has a row for each rule.

const (
	// lostDelay is how long a tick must lack both its run lock and a result before it is reported
	// as lost. The delay has two reasons. First, the result may still arrive. Second, the replica
	// that committed the tick may never have started the run, so that the tick is missed and not
	// lost. Only that replica knows this, and its next scan can be MaxPassInterval away.
	lostDelay = MaxPassInterval + minRescanInterval
	// youngestHeadStart is how long older replicas leave a further attempt to the youngest replica,
	// which is the one that started last. It covers the extra time that the youngest replica may
	// need to notice the interrupted run.
	youngestHeadStart = youngestScanInterval + time.Second
	// peersHeadStart is how long a replica leaves a further attempt to the other replicas, if it
	// has run both the tick's first attempt and the latest one (see decideAttempt). The time covers
	// the jitter of the other replicas' scans. It is short, because all replicas may have the same
	// name. Each replica then believes that it has run those attempts, and all of them wait.
	peersHeadStart = time.Second
	// maxNewerRecords is how many newer ticks may have records while a tick waits for its catch-up
	// run. Beyond that number, the waiting tick is reported as missed. The nodes keep only the
	// newest ledger.MaxTicks records, and a tick that is older than those cannot be reported.
	maxNewerRecords = ledger.MaxTicks - 4*ticksPerScan
)

// A policy holds the options of a job that apply to its past ticks.
type policy struct {
	catchUp      CatchUp
	attempts     int  // WithAttempts; 0 means 1
	allowOverlap bool // OverlapAllow
	waitForRun   bool // OverlapWait
	oneTime      bool // a one-time job
}

// facts is what a scan knows about one tick. The first fields apply to all jobs.
type facts struct {
	records ledger.LateVerdict // what the nodes' records say
	age     time.Duration      // since the scheduled time
	overdue time.Duration      // since the tick's onTimeUntil; negative within Grace

	taken       bool // one claim's record is on a majority
	restarted   bool // most nodes have restarted since the tick was due
	undecidable bool // only joining nodes could decide the tick
	paused      bool // the tick was due during a pause
	canceled    bool // Cancel was called after its first attempt had started

	notRunFacts
	runFacts
	lossFacts

	schedulerFacts
	gocronFacts
}

// notRunFacts are about a tick that has not run.
type notRunFacts struct {
	carried      bool // no timer will fire it, but it could still be on time; see view.isCarried
	dropped      bool // an operator has dropped its catch-up run
	reportBegun  bool // some node records it as missed
	newerMissed  int  // how many newer ticks are missed
	newerReport  bool // a newer missed tick is to be reported
	newerRecords int  // how many newer ticks are not missed
}

// runFacts are about a tick that may have started.
type runFacts struct {
	running      bool          // its run may hold the run lock
	stoppedFor   time.Duration // how long scans have seen it without the run lock and a result
	nextAttempt  int           // the number of the next attempt; 0 if the records allow none
	fewNodes     bool          // the nodes that may get that attempt's commit are no majority
	newerReplica bool          // a replica with the job has started after this one

	// A tick is stuck on a replica that has run both its first attempt and its latest one.
	stuckHere, stuckElsewhere bool
}

// lossFacts are the evidence that a tick did not finish, for when most nodes have lost their data.
type lossFacts struct {
	claiming    bool // this replica is still claiming it, and may then owe it
	owed        bool // Job.owes says so, or the nodes list it as waiting
	lacksResult bool // a node that should have its result has none
	staleRecord bool // later runs show that its run was over long before the loss
	wasOpen     bool // this replica's previous scan left it open
}

// schedulerFacts are set only in a Scheduler. Under NewScheduler, no rule that needs one applies.
type schedulerFacts struct {
	skimmed   bool // a skim has seen the tick closed
	newOffset bool // the job has the tick at another time now, because WithSpread has changed

	// For a row of a Source.
	leftRow  bool // the row no longer has this time
	removed  bool // an edit has taken the tick's time from the row
	unproven bool // the tick is removed, and may never have been due, or may have run

	// For OverlapWait.
	metRun   bool // the tick was due during a run
	replaced bool // it met a run, and a newer tick is due, waits or has a record
}

// gocronFacts are set only under NewScheduler.
type gocronFacts struct {
	queued bool // the tick's on-time claim waits in the queue of this replica's gocron

	// For RepeatUnfinished.
	claimsEnd bool // on-time claims give up as soon as they see that most nodes have restarted
	mayRepeat bool // the tick's data is lost, and the tick is in the job's schedule
}

// An action is what a scan does about a tick.
type action string

// The actions. All but the first two leave the tick open until a commit has succeeded.
const (
	ignore       action = "ignore"
	warnRemoved  action = "log a warning, and store nothing"
	keepOpen     action = "leave to a later scan"
	awaitStart   action = "wait for an on-time start"
	awaitAttempt action = "wait for the next attempt, and hold back catch-up runs"
	closePaused  action = "close as paused"
	closeSkipped action = "close as skipped"
	reportMissed action = "report as missed"
	reportLost   action = "report as lost"
	startAttempt action = "start the next attempt"
	startCatchUp action = "start a catch-up run"
	startCarried action = "start as if on time"
	startWaiting action = "start after the run in progress"

	reportRemoved action = "report as missed, once no older tick waits to run"
)

// A decision is an action and its reason.
type decision struct {
	action action
	reason string
	// delay, if not 0, is the value of facts.stoppedFor at which the action changes.
	delay time.Duration
}

func (a action) because(reason string) decision { return decision{action: a, reason: reason} }

// decide says what happens to a tick. The first rule that applies decides.
func decide(p policy, f facts) decision {
	switch {
	case f.records == ledger.LateClosed:
		return ignore.because("it ran, or was skipped or reported")
	case f.records == ledger.LateLost: // even if a skim saw it closed, because a rerun can be lost
		return decideStarted(p, f)
	case f.skimmed: // the nodes that had the result may have lost their data since
		return ignore.because("a skim saw it closed")
	case f.records == ledger.LateMissed:
		return decideNotRun(p, f)
	case f.records == ledger.LateForgotten:
		return decideAfterDataLoss(p, f)
	// Give up an undecided tick only if reading again cannot help; see ledger.StaysUndecided.
	// Suppose that 01:00 is missed, and that too few nodes answer until 01:05. If a scan ignored
	// the tick at 01:01, later scans would start after it. This replica would then never report the
	// tick or catch it up.
	case f.undecidable && f.overdue >= lostDelay: // this replica's commits have ended by then
		return ignore.because("no scan can ever decide it")
	case f.mayStartOnTime():
		return awaitStart.because("it is within Grace")
	}
	return keepOpen.because("too few nodes were read")
}

// decideNotRun decides about a tick that no replica can have run.
func decideNotRun(p policy, f facts) decision {
	switch {
	case f.removed:
		return decideRemoved(f)
	case f.leftRow:
		return ignore.because("its row no longer has that time")
	case f.newOffset:
		return ignore.because("the tick with the new offset takes its place")
	case f.waitsForRun(p) && f.replaced:
		return closeSkipped.because("only the newest tick waits for a run")
	case f.waitsForRun(p):
		return startWaiting.because("it was due during a run")
	case f.carried && !f.paused && !f.dropped && !f.reportBegun:
		// No timer will fire this tick, although it could still start on time. For example, an edit
		// at 01:00:05 has added a spread, or all replicas were down from 00:59:59 to 01:00:05. So
		// the scan starts the tick. But if some node already records the tick as missed
		// (reportBegun), that report must be completed instead; see decideMissed.
		return startCarried.because("a former schedule or replica would still have started it")
	case f.mayStartOnTime():
		return awaitStart.because("it is within Grace")
	case f.paused:
		return closePaused.because("it was due during a pause")
	}
	return decideMissed(p.catchUp, f)
}

// decideRemoved decides about a tick that has not run, and whose time its row no longer has.
func decideRemoved(f facts) decision {
	if f.paused && f.unproven {
		return ignore.because("it was paused, if it was due at all")
	}
	if f.mayStartOnTime() {
		return awaitStart.because("a replica may not have seen the edit yet")
	}
	if f.paused {
		// The nodes keep only the last pause. If the tick got no record now, it would look missed
		// after the next pause.
		return closePaused.because("it was due during a pause")
	}
	if f.unproven {
		return warnRemoved.because("an earlier edit may have removed it before it was due")
	}
	return reportRemoved.because("it was due before the edit")
}

// decideMissed chooses between a report and a catch-up run.
func decideMissed(c CatchUp, f facts) decision {
	switch {
	case f.newerMissed >= c.Last, f.age > c.Within:
		return reportMissed.because("WithCatchUp does not cover it")
	case f.dropped:
		// The tick is reported, and not just ignored, because the report stores a record that
		// closes the tick. Without that record, a replica that has not seen the drop could still catch
		// the tick up.
		return reportMissed.because("an operator dropped it")
	case f.reportBegun, f.newerReport:
		// A report that has begun is completed at once. Suppose that replica A records 01:00 as
		// missed on only one node, and that a second node restarts. The other replicas cannot tell
		// whether A's record had reached a majority, so only A can decide the tick. If A now chose
		// a catch-up run, the run could wait for a long time, for example until Resume. If A
		// stopped meanwhile, the tick would never be reported.
		return reportMissed.because("a report has begun")
	case f.newerRecords > maxNewerRecords:
		return reportMissed.because("the nodes are about to drop it")
	}
	return startCatchUp.because("WithCatchUp covers it")
}

// decideStarted decides about a tick that a replica may have started, and that has no result.
func decideStarted(p policy, f facts) decision {
	// A one-time row that was moved gets no further attempt. If a reminder is moved from 09:00 to
	// 17:00, a further attempt of 09:00 would do the work of 17:00. The ticks of a recurring row
	// each have their own work, so an interrupted tick still gets its attempt after an edit.
	isMovedReminder := f.leftRow && p.oneTime
	switch {
	case f.mayStartOnTime():
		return awaitStart.because("it is within Grace")
	case f.nextAttempt > 0 && f.nextAttempt <= p.attempts && !f.canceled && !isMovedReminder:
		return decideAttempt(f)
	case f.running:
		return keepOpen.because("its run may be in progress")
	case f.stoppedFor < lostDelay:
		return decision{keepOpen, "its result may still arrive", lostDelay}
	}
	return decision{reportLost, "it has no result and gets no further attempt", lostDelay}
}

// decideAttempt decides when the next attempt starts. The youngest replica goes first, because a
// rolling deploy is about to stop the older ones.
//
// But suppose that each run kills replica A. A restarts, is the youngest again, and would use up
// all attempts. So once A has run both the first attempt and the latest one, the tick counts as
// stuck on A, and the other replicas go first. One interrupted attempt is not enough for that,
// because an ordinary deploy can also restart a replica under the same name.
func decideAttempt(f facts) decision {
	delay := claim.MinAttemptDelay
	switch {
	case f.newerReplica && !f.stuckElsewhere:
		delay += youngestHeadStart
	case f.stuckHere:
		delay += peersHeadStart
	}
	switch {
	case f.fewNodes:
		return decision{keepOpen, "too few nodes were read", delay}
	case f.running:
		return awaitAttempt.because("its run may be in progress")
	case f.stoppedFor < delay:
		return decision{awaitAttempt, "its result may still arrive", delay}
	}
	return decision{startAttempt, "its run was interrupted", delay}
}

// decideAfterDataLoss decides about a tick for which most nodes have lost their data.
func decideAfterDataLoss(p policy, f facts) decision {
	switch {
	case f.mayStartOnTime():
		return awaitStart.because("it is within Grace")
	case f.paused:
		return ignore.because("it was due during a pause")
	// The next two cases wait for this replica's own claim, which is queued or in progress. Suppose
	// that Redis restarts empty, and that the claim of 01:00 fails only at 01:01. That failure is
	// the only evidence that the tick did not run. A scan at 01:00:40 has no evidence yet. If that
	// scan ignored the tick, the tick would never be reported. If mayBeUnfinished is true, the scan
	// has evidence already, and need not wait.
	case f.queued && !f.mayBeUnfinished():
		return awaitStart.because("this replica's claim is still to come, and may fail")
	case f.claiming && !f.mayBeUnfinished():
		return awaitStart.because("this replica's claim may still fail")
	case !f.mayBeUnfinished():
		return ignore.because("nothing suggests that it did not finish")
	case f.running:
		return keepOpen.because("its run may be in progress")
	case f.unproven:
		return warnRemoved.because("it may have run, or have been reported before the edit")
	case f.mayRepeat && !f.canceled && decideMissed(p.catchUp, f).action == startCatchUp:
		return startCatchUp.because("it may be unfinished, and the job is idempotent")
	}
	// There is no wait for lostDelay here: the nodes' quarantine gave the result time to arrive.
	return reportLost.because("it is unknown whether it ran")
}

// mayStartOnTime reports whether any replica may still start the tick on time. The result is false
// once a replica has committed the tick on a majority (f.taken). So if a run dies at 01:00:05, its
// report does not wait for the end of Grace, even if Grace is an hour.
func (f facts) mayStartOnTime() bool { return f.overdue < 0 && !f.taken && !f.graceIsVoid() }

// isLongUnstarted reports whether the tick is at least 30 s old (MaxDefaultGrace), has not run, is
// not paused, and does not wait in this replica's queue. With a Grace of an hour, the tick is
// reported as missed only when that hour is over. The status page must not show the job as on time
// meanwhile.
func (f facts) isLongUnstarted() bool {
	return f.records == ledger.LateMissed && !f.paused && !f.queued && f.age >= spec.MaxDefaultGrace
}

// graceIsVoid reports whether the rest of the tick's Grace is of no use. Suppose that 01:00 has a
// Grace of an hour, and that most nodes restart at 01:05. No on-time claim can succeed afterwards,
// so the report or the catch-up run need not wait until 02:00.
func (f facts) graceIsVoid() bool {
	claimsAreOver := f.age >= spec.MaxDefaultGrace || f.claimsEnd
	// Grace still applies if the nodes have lost the tick's data, and nothing shows yet that the
	// tick did not finish (leftNoSign). This replica may still claim the tick. If that claim fails,
	// the failure shows that the tick did not run. decideAfterDataLoss waits only for a claim that
	// is already queued or in progress. Otherwise it would ignore the tick now, without a report.
	leftNoSign := f.records == ledger.LateForgotten && !f.mayBeUnfinished()
	return f.restarted && claimsAreOver && !leftNoSign
}

// mayBeUnfinished reports whether there is evidence that the tick did not finish.
//
// A stale record is no evidence. Suppose that one node has missed the result of 01:00, that 02:00
// and 03:00 have run, and that the other nodes lose their data at 03:30. The remaining record of
// 01:00 looks unfinished. But the replicas had hours to handle 01:00, so this replica assumes that
// they did. It does not assume so if its own last scan left the tick open.
func (f facts) mayBeUnfinished() bool {
	wasHandled := f.staleRecord && !f.wasOpen
	return f.owed || (f.lacksResult && !wasHandled)
}

// waitsForRun reports whether the tick has no record because it waits for a run to end.
func (f facts) waitsForRun(p policy) bool {
	return p.waitForRun && f.metRun && !f.paused && !f.reportBegun
}

// obstacles is what can delay the runs that decide has chosen for a job.
type obstacles struct {
	paused       bool // the job is paused now
	runLock      bool // its run lock may be held
	runsHere     bool // this replica has a run of it in progress
	attemptNext  bool // the first run to start is a further attempt
	attemptLater bool // a tick has the action awaitAttempt
	tickDue      bool // the newest due tick may still start on time; set only if a catch-up waits
}

// delayRuns reports whether no late run of the job may start now.
func (o obstacles) delayRuns(p policy) bool {
	switch {
	case o.paused, o.runLock && !p.allowOverlap:
		return true
	case o.attemptNext:
		return o.runsHere // the previous attempt may ignore its context
	case o.tickDue && !p.allowOverlap && !p.waitForRun:
		// The tick that is due now goes before a catch-up run. Suppose that an outage ends at
		// 02:00:10, and that a catch-up run of 01:00 starts at once. The claim of 02:00 would find
		// the run lock held, and would record 02:00 as skipped.
		return true
	}
	return o.attemptLater // a catch-up run would take the run lock before that attempt
}
