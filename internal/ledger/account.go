package ledger

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file works out which ticks a job with a checkpoint (WithExactlyOnce) still owes, for readers
// that cannot reach the job's database. A tick is owed if it is due, and its work has not
// committed. Each replica stores a report of those ticks on the nodes, based on its copy of the
// checkpoint. The results of later runs correct the report. For example, a report of 09:30 names
// the ticks of 08:00 and 09:00. If the tick of 08:00 succeeds at 09:31, only the tick of 09:00 is
// still owed.
//
// A report can be stale. So the result is used only for display, and to refuse requests early. The
// checkpoint decides which scheduled ticks run. A report leaves out the database's error, because
// an error may hold secrets.

// An account has what the nodes know about a job's checkpoint. Times are in ms.
type account struct {
	report  script.OwedReport // the newest
	givenUp []script.GivenUp
	now     int64
	reached int64 // the checkpoint is known to have reached this time
	settled int64 // ticks up to this time are not owed
	pruned  int64 // up to this time, a tick may have been backfilled without a record left
	stopped bool  // by a majority; see script.Job
}

// newAccount merges the nodes' reports. As for a run result, one node is enough.
func newAccount(jobs []*script.Job, now int64) (a account) {
	a.now = now
	stopped := 0
	last := &script.Job{} // nodes usually agree, so most texts need no parsing
	for _, j := range jobs {
		if j == nil {
			continue
		}
		if j.Stopped {
			stopped++
		}
		a.pruned = max(a.pruned, prunedUpTo(j))
		if j.Owed == last.Owed && j.GivenUp == last.GivenUp {
			continue
		}
		if r := script.ParseOwedReport(j.Owed); r.Written > a.report.Written {
			a.report = r
		}
		last = j
		a.givenUp = append(a.givenUp, script.ParseGivenUp(j.GivenUp)...)
	}
	a.stopped = stopped >= vote.Majority(len(jobs))
	return a
}

// LastReport returns the oldest tick in the newest report of owed ticks, and the time at which a
// replica wrote that report. Both results are zero if the report has no tick.
func (r Snapshot) LastReport() (oldest, written time.Time) {
	report := newAccount(r.nodes, 0).report
	if report.Count == 0 {
		return oldest, written
	}
	return timeOf(report.First()), timeOf(report.Written)
}

// addTo adds to h the ticks that are owed, and the ticks that Skip has given up. In two cases, no
// tick counts as owed:
//
//   - No majority has answered. The silent nodes may have the success of a tick that looks owed.
//   - The job has lost WithExactlyOnce. Its last report stays on the nodes, but no replica runs
//     those ticks any more.
//
// A manual run is never owed or given up, because it is not retried.
func (a account) addTo(h *JobHistory, majority bool) {
	if !h.ExactlyOnce && len(a.givenUp) == 0 {
		return
	}
	if h.ExactlyOnce {
		h.Pruned = nil // no such tick needs a rerun
	}
	a.settled = a.movedSinceReport(h.Ticks)
	a.reached = max(a.settled, a.report.Done)
	if a.report.AsOf > 0 { // without the checkpoint, a replica cannot rule out earlier ticks
		a.settled = max(a.settled, a.report.First()-1)
	}
	countsOwed := h.ExactlyOnce && majority
	if countsOwed {
		h.addTicks(a.report.Times, a.settled)
	}
	for _, g := range a.givenUp {
		h.addTicks(g.Times, a.pruned)
	}
	slices.SortFunc(h.Ticks, func(a, b TickStatus) int { return b.At.Compare(a.At) })
	for i := range h.Ticks {
		if t := &h.Ticks[i]; !t.Manual && !a.markGivenUp(t) && countsOwed {
			a.markOwed(t)
		}
	}
	if countsOwed {
		a.summarize(h)
		for i, t := range h.Ticks {
			// Unattended makes the tick's description warn that perhaps no replica has the job.
			// That would mislead if the tick is owed only because its runs fail, while the replicas
			// keep reporting. A tick with IfDue always gets the warning: no report names it, so the
			// job may have been removed before its time.
			mayLackReplica := t.IfDue || a.stopped || h.Owed.Unattended
			h.Ticks[i].Unattended = t.Owed && mayLackReplica
		}
	}
}

// movedSinceReport returns the time to which runs or a Skip have moved the checkpoint since the
// report, or 0.
//
// Moves from before the report do not count. Suppose that the tick of 08:00 succeeds, and that at
// 08:30 a backfill moves the checkpoint back to 06:00. The report of 08:31 names that tick again.
// The tick is then owed, in spite of its earlier success.
func (a account) movedSinceReport(ticks []TickStatus) (through int64) {
	for _, t := range ticks {
		ended := t.Began.Add(t.Took).UnixMilli()
		if t.Status == StatusDone && t.hasCheckpoint && ended >= a.report.AsOf {
			through = max(through, t.At.UnixMilli())
		}
	}
	for _, g := range a.givenUp {
		if g.When >= a.report.AsOf {
			through = max(through, g.Before-1)
		}
	}
	return through
}

// addTicks appends the ticks after a time that the history lacks.
func (h *JobHistory) addTicks(times []int64, after int64) {
	for _, at := range times {
		isSame := func(t TickStatus) bool { return t.At.UnixMilli() == at }
		if at > after && !slices.ContainsFunc(h.Ticks, isSame) {
			h.Ticks = append(h.Ticks, TickStatus{At: timeOf(at)})
		}
	}
}

// markGivenUp reports whether Skip has given up the tick t, and no backfill has brought the tick
// back. If so, markGivenUp sets the status of t to StatusGivenUp.
func (a account) markGivenUp(t *TickStatus) bool {
	at := t.At.UnixMilli()
	// Suppose that Skip gives up the tick of 08:00 at 08:30, and that a backfill at 09:00 brings
	// the tick back. The nodes keep the record of the Skip. The tick is then owed again, runs,
	// succeeds, and is finally pruned. It must not read as given up in any of those states. But if
	// the nodes still have a failed run from the pruned period, the tick was not pruned as a
	// success.
	isOwedAgain := at > a.settled
	runsOrSucceeded := t.Status == StatusDone || t.Status == StatusRunning
	mayHaveSucceeded := at <= a.pruned && t.Token == 0
	if isOwedAgain || runsOrSucceeded || mayHaveSucceeded {
		return false
	}
	for _, g := range a.givenUp {
		if g.Names(at) || g.MayOmit(at) {
			t.Status = StatusGivenUp
			t.GivenUp = timeOf(g.When)
			t.IfDue = t.Token == 0 && !g.Names(at)
			return true
		}
	}
	return false
}

// markOwed notes in t whether it is owed.
func (a account) markOwed(t *TickStatus) {
	at, r := t.At.UnixMilli(), a.report
	unfinished := t.hasCheckpoint && t.Status != StatusDone
	switch {
	case at <= a.settled:
		// If the database's reply to COMMIT is lost, the run of 08:00 fails, although its tick is
		// no longer owed. Such a tick is Passed. A run in progress is not Passed: it may have just
		// committed, and will then store its success.
		t.Passed = unfinished && t.Status != StatusRunning
		t.Committed = t.Passed && (at == r.Done || strings.HasPrefix(t.Err, NotRepeated))
		// Suppose that the tick of 03:00 fails, and that an edit then moves the job to 04:00. The
		// report owes nothing before 04:00, although the checkpoint has not moved. So the edit has
		// removed the tick.
		t.Removed = t.Passed && at > a.reached
	case !t.hasCheckpoint && t.Began.UnixMilli() >= r.AsOf:
		// During a deploy, a replica without WithExactlyOnce has run the tick since the report.
	case r.Names(at), unfinished:
		t.Owed = true
	case t.Token != 0, at > a.now:
		// A replica without WithExactlyOnce has handled the tick, or the tick is not due yet.
	case r.MayOmit(at), t.Status != StatusUnknown && (at >= r.Before || at < r.First()):
		// The caller has asked about a time, such as 08:17, that the report does not rule out:
		//
		//   - The report counts the ticks around that time, but does not name them.
		//   - The report ends at 08:00.
		//   - The report starts at 09:00, but its replica has never loaded the checkpoint.
		//
		// In the last two cases, the nodes must have data for 08:17. Otherwise a tick at that time
		// may have succeeded without leaving a record.
		t.Owed = true
		t.IfDue = true
	}
	// An owed tick still runs, so it must not read as missed, paused or skipped.
	if t.Owed && (t.Replica == "" || t.Status == StatusSkipped) {
		t.Status = StatusOpen
		t.Replica = ""
		t.Waiting = false
		t.WaitsForRun = false
	}
}

// summarize sets h.Owed, and the next attempt of the oldest owed tick.
func (a account) summarize(h *JobHistory) {
	var oldest *TickStatus
	r, o := a.report, &h.Owed
	for i, t := range h.Ticks {
		if t.Owed && !t.IfDue {
			oldest = &h.Ticks[i]
			o.Oldest = t.At
			o.Ticks++
		}
	}
	if oldest == nil {
		return
	}
	at := oldest.At.UnixMilli()
	if r.Names(at) {
		o.Ticks += r.Count - len(r.Times)
	}
	outdated := a.now-max(r.Before, r.Written) > ReportInterval.Milliseconds() // no replica is up
	// The count can be too low in these cases:
	//
	//   - The last report is old.
	//   - The replica that wrote the report has never loaded the checkpoint.
	//   - That replica has stopped counting, at script.MaxCounted ticks.
	//   - All ticks that the report names have committed. Nothing then says how many remain of the
	//     ticks that the report only counts.
	isIncomplete := r.AsOf == 0 || r.Count >= script.MaxCounted
	mayBeMore := outdated || isIncomplete || r.MayOmit(at)
	o.AtLeast = at < r.Before && mayBeMore
	// A replica with the job repeats its report. So if the last report is from 08:40, then at 09:00
	// no replica seems to have the job. But if the oldest tick is still running, its replica has
	// the job.
	silent := a.now-max(r.Written, oldest.Began.UnixMilli()) > maxSilence.Milliseconds()
	o.Unattended = a.stopped || (silent && oldest.Status != StatusRunning)
	// A report gives the cause for its first tick only. That tick may have committed since.
	if at == r.First() && owedClauses[r.Cause] != "" {
		o.Cause = r.Cause
	}
	// If the run fails at 08:00 and the database fails from 08:05 on, the cause is the database,
	// and not the run's error.
	hasOtherCause := o.Cause != "" && o.Cause != OwedByRun
	if oldest.Status != StatusFailed || hasOtherCause {
		return
	}
	o.Cause = OwedByRun
	o.Err = oldest.Err
	if !h.Pause.Pause().InForce() && !o.Unattended {
		oldest.NextRetry = oldest.Began.Add(oldest.Took + Backoff(oldest.Attempt))
	}
}
