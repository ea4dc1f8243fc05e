package recovery

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// A view is one reading of a job's records. It gathers the facts about the job's ticks.
type view struct {
	ledger.Snapshot
	job    *Job
	voters vote.Set
	now    time.Time

	history func() ledger.JobHistory // merged on first use
	periods func() map[int64][]int64 // likewise
	lineage *lineage
	pause   jobscript.Pause
	holder  string // of the run lock; "" if unknown
	held    bool   // the run lock may be held
}

func (j *Job) newView(r ledger.Snapshot, voters vote.Set, now time.Time) *view {
	// A node may have loaded an old snapshot that lacks a run, so only an idempotent job trusts it.
	r.TrustRestored = j.policy.catchUp.AfterRestart
	// The run lock matters even if this replica allows overlap: during a deploy, the replica that
	// runs the tick may have different options.
	holder, held := r.RunLockHolder(j.access.MaxTTL)
	return &view{Snapshot: r, job: j, voters: voters, now: now, holder: holder, held: held,
		history: sync.OnceValue(r.History), pause: j.controls.Pause(j.name, r.Pause().Pause()),
		lineage: j.newLineage(r), periods: sync.OnceValue(r.Periods)}
}

// factsOf returns the facts about a tick, except those that depend on newer ticks. It also sets the
// fields of t that are needed to start or report the tick.
func (v *view) factsOf(t *pastTick) facts {
	j := v.job
	id := t.ID()
	reads := v.Tick(id, v.voters)
	f := facts{records: ledger.DecideLate(reads, j.Claimer.IsAbandoned)}
	notRun := f.records == ledger.LateMissed // with the present offset
	if f.records != ledger.LateClosed && f.records != ledger.LateLost {
		f.records = v.periodRecords(*t, f.records)
	}
	if f.records == ledger.LateLost && v.ranAtAnotherTime(id, reads) {
		f.records = ledger.LateClosed
	}
	if f.records == ledger.LateClosed { // as nearly all ticks are
		j.starts.close(id)
		return f
	}
	t.dataLoss = f.records == ledger.LateForgotten
	t.Trusted = j.trustedNodes(reads)
	if !t.removed {
		t.Offset = v.Offset(id)
	}
	f.removed = t.removed
	// A removed tick whose data is lost is unproven, so it gets a warning and no report. Suppose
	// that 01:00 is missed, the nodes restart at 01:05, and an edit removes the tick at 01:10. The
	// scan cannot tell whether the tick ran or was reported before the restart. The exception is a
	// tick that the nodes still list as waiting or unfinished (t.recorded), which is reported.
	mayHaveBeenHandled := t.removed && t.dataLoss && !t.recorded
	f.unproven = t.unproven || mayHaveBeenHandled
	f.age = v.now.Sub(t.At)
	f.overdue = v.now.Sub(t.onTimeUntil)
	f.skimmed = j.state.skimmed.covers(id)
	f.queued = !j.QueuedFrom.IsZero() && id >= j.QueuedFrom.UnixMilli()
	f.taken = j.isTaken(reads)
	f.restarted = v.RestartedSince(id)
	f.paused = v.pause.Covers(v.dueTime(*t).UnixMilli())
	if t.recorded && !j.Spec.Has(t.At) { // a manual run, or a tick of another schedule
		f.newOffset = v.lineage.hasNewOffset(t.At)
		f.leftRow = j.Row != nil && !f.newOffset
	}
	switch f.records {
	case ledger.LateLost:
		t.Retry = ledger.DecideAttempt(reads, j.Claimer.IsAbandoned)
		v.addFactsOfRun(&f, t, reads)
	case ledger.LateForgotten:
		f.running = v.mayBeRunning(*t)
		f.claiming = j.local.isClaiming(id) // before owes, which takes over when the claim fails
		// notRun is true here only after a change of WithSpread (see period.go). Suppose that the
		// nodes restart at 01:00:10, and that the tick has moved from 01:00 to 01:00:29. The nodes
		// show that 01:00:29 has not run, but they may have lost a run of 01:00. The tick must
		// count as owed, or decideAfterDataLoss could ignore it without a report.
		f.owed = j.owes(id) || notRun || v.listsAsWaiting(*t)
		f.wasOpen = j.state.wasOpen(id)
		f.lacksResult = v.LacksResult(id, j.Ticks.Recorder.Description())
		f.restarted = f.restarted || notRun
		f.staleRecord = v.HasStaleRecord(id)
	default:
		f.undecidable = ledger.StaysUndecided(reads, j.access.Nodes.Joining())
		f.dropped = id < j.controls.DroppedBefore(j.name, v.Drop())
		f.leftRow = f.leftRow || (t.recorded && v.isSuspendedRow())
		f.carried = v.isCarried(*t)
		f.reportBegun = slices.ContainsFunc(reads, hasReport)
		f.metRun = !t.removed && j.metRun(v.Snapshot, v.history, *t)
		// The check of metRun only saves merging the history: decide ignores replaced without it.
		f.replaced = f.metRun && j.isReplaced(v.history(), *t)
	}
	if j.policy.catchUp.AfterLoss {
		v.addFactsAfterLoss(&f, t, reads)
	}
	return f
}

// listsAsWaiting reports whether the nodes list t as waiting, for a catch-up or for a run. After a
// loss of data, that list can be the only sign that the tick has not run.
func (v *view) listsAsWaiting(t pastTick) bool {
	return isListed(v.Waiting(), t) || isListed(v.WaitingForRun(), t)
}

// isSuspendedRow reports whether the job is a row whose Since is more than maxSinceLead in the
// future. Such a Since suspends the row until that time. Suppose that 01:00 waits for its catch-up
// run, and that an edit at 01:10 sets Since to tomorrow. The tick must not run, although 01:00 is
// still a time of the row's schedule.
func (v *view) isSuspendedRow() bool {
	return v.job.Row != nil && v.job.Row.Since.Sub(v.now) > maxSinceLead
}

// awaitsNewestTick reports whether a catch-up run must wait, because the newest due tick may still
// start on time. Suppose that an outage covers the ticks of 01:00 and 02:00, and ends at 02:00:10.
// The claim of 02:00 sleeps between its tries, so a scan can reach the nodes first. If that scan
// caught up 01:00 at once, the claim would find the run lock held, and 02:00 would be skipped.
//
// Once the newest tick is 30 s old (MaxDefaultGrace), the catch-up run waits only while this
// replica is claiming that tick. Suppose that Grace is 50 minutes, and that a manual run lasts from
// 00:59 to 02:01. The claims of 02:00 have given up because of the manual run, and no replica tries
// again. Waiting until 02:50 would gain nothing, and 01:00 could become too old for a catch-up.
func (v *view) awaitsNewestTick() bool {
	j := v.job
	at := j.Spec.LastTime(clock.Later(j.state.from, v.now.Add(-j.Ticks.MaxGrace())), v.now)
	if at.IsZero() {
		return false
	}
	if v.now.Sub(at) >= spec.MaxDefaultGrace && !j.local.isClaiming(at.UnixMilli()) {
		return false
	}
	t := j.firstTick(append([]time.Time{at}, j.Spec.NextTimes(at, 2)...))
	return decide(j.policy, v.factsOf(&t)).action == awaitStart
}

// dueTime returns when t was due, or t.At if that is unknown. The two times differ for a job with a
// Phase. Suppose that a job runs every hour from a start time of 00:30. The tick whose At is 01:00
// is then due at 01:30. A pause that begins at 01:20 covers that tick, but would not cover t.At.
func (v *view) dueTime(t pastTick) time.Time {
	j := v.job
	if j.Phase == 0 || !j.Spec.Has(t.At) { // Phase does not apply to a tick of another schedule
		return t.At
	}
	// The due time is unknown for a tick from before the present start time (NotBefore), if the
	// service computes a new start time at each boot. That tick had another Phase.
	if !t.At.After(j.NotBefore) && j.hasMovedItsStart(v.history) {
		return t.At
	}
	return t.At.Add(j.Phase)
}

// addFactsOfRun adds the facts about a tick that may have started. t.Retry must be set.
func (v *view) addFactsOfRun(f *facts, t *pastTick, reads []ledger.LateRead) {
	j := v.job
	id := t.ID()
	t.FirstFencing = firstFencing(id, reads)
	f.nextAttempt = t.Retry.Number
	f.fewNodes = t.Retry.Nodes.Len() < vote.Majority(len(reads))
	if t.removed && !t.recorded { // the scan has added such a tick only to report it
		f.nextAttempt = 0
	}
	f.canceled = j.controls.Canceled(j.name, t.FirstFencing, v.Cancel())
	f.running = v.mayBeRunning(*t)
	f.newerReplica = v.HasNewerReplica(j.Scanner.startMs)
	f.stoppedFor = v.now.Sub(cmp.Or(j.state.suspects[id], v.now))
	if replica := stuckOn(reads, t.Retry.Number-1); replica != "" {
		f.stuckHere = replica == j.access.Identity
		f.stuckElsewhere = !f.stuckHere
	}
}

// stuckOn returns the name of the replica that has run both a tick's first attempt and the given
// later attempt, or "" if there is none. decideAttempt explains why that matters.
func stuckOn(reads []ledger.LateRead, attempt int) string {
	for _, r := range reads {
		replica := vote.Identity(r.Again)
		// Use only a node that has the given attempt. Suppose that replica A ran attempts 1 and 2,
		// and that replica B ran attempt 3. A node that missed attempt 3 still names A. If that
		// node counted, the tick would seem stuck on A, and A could lose its head start for attempt
		// 4.
		if attempt > 1 && r.Attempt == attempt && replica == vote.Identity(r.Owner) {
			return replica
		}
	}
	return ""
}

// isCarried reports whether a scan must start t as if on time. The result is true if no timer of
// this replica will fire t, but t could still have started on time without a recent edit or
// restart.
func (v *view) isCarried(t pastTick) bool {
	// For example, the row was edited at 01:00:05, or the only replica restarted across 01:00.
	if v.now.Before(t.onTimeUntil) {
		return t.inherited || (v.job.isUnfired(t, v.now) && !v.mayHaveRunElsewhere(t))
	}
	// Grace also counts from the time that t had under a former schedule. Suppose that an edit at
	// 01:05 removes a spread, and so moves the tick of 01:10 to 01:00. Counted from 01:00, Grace is
	// already over, and the tick would be missed although no replica was late.
	return v.now.Before(v.lineage.formerTime(t.At).Add(t.onTimeUntil.Sub(t.At)))
}

// mayBeRunning reports whether the run of t may hold the run lock.
func (v *view) mayBeRunning(t pastTick) bool {
	if !v.held || heldForAnotherRun(v.Snapshot, v.holder, t) {
		return false
	}
	// If the job may have several runs, ask the history which run has the lock. Suppose that the
	// run of 01:00 is lost, and that the same replica then holds the run lock for a long run of
	// 02:00. The lock's holder has the same name in both runs. Without the history, 01:00 would
	// seem to be running, and its report would wait for the end of the later run.
	severalRuns := v.job.policy.waitForRun || len(v.Unfinished(v.now)) > 1
	return t.FirstFencing == 0 || !severalRuns || !laterRunHoldsLock(v.history(), t)
}

// owes reports whether this replica knows without the nodes that a tick may not have finished.
func (j *Job) owes(id int64) bool {
	// Every tick after OwedSince counts as owed. Suppose that a one-time job for 01:00 with
	// catch-up is added at 01:10, and that the nodes have data only since 01:05. OwedSince is then
	// the only evidence that the tick did not run. Without that evidence, the tick would be
	// ignored, and never reported.
	isOwedByHost := !j.OwedSince.IsZero() && id > j.OwedSince.UnixMilli()
	return j.local.isUnresolved(id) || isOwedByHost
}

// trustedNodes returns the nodes whose data for a tick is trusted under WithCatchUpAfterRestart.
// Without that option, the set is empty.
//
// The commit of a catch-up run needs this set. In the replies to a claim, a node that has restarted
// since the tick counts as lacking the tick's data, even if the node has loaded that data from
// disk. The commit may leave out such a node, unless the node is in this set.
func (j *Job) trustedNodes(reads []ledger.LateRead) (nodes vote.Set) {
	for i, r := range reads {
		if j.policy.catchUp.AfterRestart && r.Granted && r.Knows {
			nodes |= 1 << i
		}
	}
	return nodes
}

// isTaken reports whether one claim's record of a tick is on a majority. No other replica can then
// start the tick on time, even within Grace.
func (j *Job) isTaken(reads []ledger.LateRead) bool {
	records := make([]vote.Read, len(reads))
	for i, r := range reads {
		records[i] = r.Read
	}
	verdict, _, _ := vote.DecideTick(records, j.Claimer.IsAbandoned)
	return verdict == vote.TickTaken
}

// firstFencing returns the fencing token of a tick's first attempt. A token is about the time of
// its claim, in microseconds. So if no node has the tick's record, the function returns the
// scheduled time in microseconds, which is about the smallest token that the attempt can have had.
func firstFencing(id int64, reads []ledger.LateRead) uint64 {
	var token uint64
	for _, r := range reads {
		token = max(token, r.Fencing)
	}
	return cmp.Or(token, uint64(id)*1000)
}

// heldForAnotherRun reports whether holder has the run lock for a run other than that of t.
func heldForAnotherRun(r ledger.Snapshot, holder string, t pastTick) bool {
	id := t.ID()
	// If no record of t names the holder, the holder normally runs another tick. But a loss of data
	// can erase the record while t is still running. So after a loss of data, the nodes must also
	// show a later, unfinished tick that names the holder.
	holderLacksRecord := holder != "" && !r.HasRecord(id, holder)
	if holderLacksRecord && (!t.dataLoss || r.RunsLaterTick(id, holder)) {
		return true
	}
	return r.HasRunAfter(id)
}

// laterRunHoldsLock reports whether the history shows that the run lock belongs to a run that was
// claimed after t. It compares fencing tokens and not replica names, because the same replica may
// have had both runs.
func laterRunHoldsLock(history ledger.JobHistory, t pastTick) bool {
	runs := slices.DeleteFunc(slices.Clone(history.Ticks), func(run ledger.TickStatus) bool {
		return run.Status != ledger.StatusRunning
	})
	// Just after a restart of most nodes, the lock may be held although the history shows no run.
	return len(runs) == 1 && runs[0].At.UnixMilli() != t.ID() && runs[0].Token > t.FirstFencing
}

func hasReport(r ledger.LateRead) bool { return r.State == jobscript.StateMiss }
