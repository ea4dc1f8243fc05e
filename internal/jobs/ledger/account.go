package ledger

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file works out which ticks a job with a checkpoint (WithExactlyOnce) still owes. A tick is
// owed if it is due, and its work has not committed. The checkpoint is in the job's database, which
// a reader such as the status page cannot reach. So each replica stores a report of the owed ticks
// on the nodes, based on its copy of the checkpoint. A report names the oldest owed ticks, up to
// jobscript.MaxListed, and only counts the others. It leaves out the database's error, because an
// error may hold secrets.
//
// The code here combines the newest report with the results of later runs. For example, a report of
// 09:30 names the ticks of 08:00 and 09:00. If the tick of 08:00 succeeds at 09:31, only the tick
// of 09:00 is still owed.
//
// A report can be stale, so only the checkpoint decides which scheduled ticks run. The answers of
// this file serve for display, and to refuse an operator's manual run or rerun in advance.
//
// Two actions of an operator matter here. Skip moves the checkpoint forward, and so gives up owed
// ticks. A backfill moves the checkpoint back, so that past ticks are owed again.

// An account has what the nodes know about a job's checkpoint. Times are in ms.
type account struct {
	report  jobscript.OwedReport // the newest
	givenUp []jobscript.GivenUp
	now     int64
	reached int64 // the checkpoint is known to have reached this time
	settled int64 // ticks up to this time are not owed
	pruned  int64 // up to this time, a tick may have been backfilled without a record left
	stopped bool  // by a majority; see jobscript.Job
}

// newAccount merges the nodes' reports. As for a run result, one node is enough.
func newAccount(jobs []*jobscript.Job, now int64) (a account) {
	a.now = now
	stopped := 0
	last := &jobscript.Job{} // nodes usually agree, so most texts need no parsing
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
		if r := jobscript.ParseOwedReport(j.Owed); r.Written > a.report.Written {
			a.report = r
		}
		last = j
		a.givenUp = append(a.givenUp, jobscript.ParseGivenUp(j.GivenUp)...)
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

// addTo adds to h the ticks that are owed, and the ticks that an operator has given up with Skip.
// No tick counts as owed in these two cases:
//
//   - The argument majority is false, because too few nodes have answered. The silent nodes may
//     store the success of a tick that looks owed.
//   - WithExactlyOnce has been removed from the job. The job's last report stays on the nodes, but
//     no replica runs the reported ticks any more.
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
			// If Unattended is set, the text that describes the tick warns that perhaps no replica
			// has the job. Not every owed tick gets that warning: it would be wrong for a tick
			// whose runs fail while the replicas keep reporting. A tick with IfDue is only a time
			// that the caller has asked about. No report names that time, so the job may have been
			// removed before it, and the warning always applies.
			mayLackReplica := t.IfDue || a.stopped || h.Owed.Unattended
			h.Ticks[i].Unattended = t.Owed && mayLackReplica
		}
	}
}

// movedSinceReport returns the time that the checkpoint has reached through successful runs or a
// Skip since the report. It returns 0 if there was no such run or Skip.
//
// A run or Skip from before the report does not count. Suppose that the tick of 08:00 succeeds, and
// that at 08:30 a backfill moves the checkpoint back to 06:00. The report of 08:31 correctly lists
// 08:00 as owed. If the earlier success counted, that tick would not be shown as owed.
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

// markGivenUp reports whether an operator has given up the tick t with Skip, and has not undone
// that with a backfill. If so, markGivenUp sets the status of t to StatusGivenUp.
func (a account) markGivenUp(t *TickStatus) bool {
	at := t.At.UnixMilli()
	// Suppose that Skip gives up the tick of 08:00 at 08:30, and that a backfill at 09:00 undoes
	// that. The nodes still have the record of the Skip, but the tick must no longer read as given
	// up. The three conditions cover the stages that follow:
	//
	//   - The tick is owed again.
	//   - The tick runs, or has succeeded.
	//   - The nodes have pruned the tick's records, so its success is no longer visible. This does
	//     not apply if the nodes still have a run of the tick, which then has a Token.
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
		// The tick is not owed. Passed marks such a tick if its run shows no success. For example,
		// the run of 08:00 commits, but stores a failure because the database's reply is lost. A
		// run in progress is not marked: it may have just committed, and will then store its
		// success.
		t.Passed = unfinished && t.Status != StatusRunning
		t.Committed = t.Passed && (at == r.Done || strings.HasPrefix(t.Err, NotRepeated))
		// Suppose that the tick of 03:00 fails, and that an edit then moves the job to 04:00. The
		// next report lists no owed tick before 04:00, although the checkpoint has not reached
		// 03:00. So the tick has not committed, and the edit must have removed it.
		t.Removed = t.Passed && at > a.reached
	case !t.hasCheckpoint && t.Began.UnixMilli() >= r.AsOf:
		// During a deploy, a replica without WithExactlyOnce has run the tick since the report.
	case r.Names(at), unfinished:
		t.Owed = true
	case t.Token != 0, at > a.now:
		// A replica without WithExactlyOnce has handled the tick, or the tick is not due yet.
	case r.MayOmit(at), t.Status != StatusUnknown && (at >= r.Before || at < r.First()):
		// The caller has asked about a time, such as 08:17, that has no run and that the report
		// does not name. If the job has a tick at that time, the tick is owed in these cases:
		//
		//   - The time lies among the ticks that the report only counts.
		//   - The time is after the period that the report covers.
		//   - The time is before the report's first tick, and the replica that wrote the report has
		//     never loaded the checkpoint. That replica cannot rule out earlier ticks.
		//
		// The last two cases do not apply with StatusUnknown. The nodes may then have lost the
		// record of a success at 08:17.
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
		// A tick with IfDue is only a time that the caller has asked about, such as 08:17 for an
		// hourly job. If it counted, the question alone would add to the job's owed ticks.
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
	// Add the ticks that the report only counts. Without them, a backlog of 500 ticks would show as
	// the 100 that the report names. Ticks commit in order, so all 400 later ticks are still owed
	// as long as one of the named ticks is.
	if r.Names(at) {
		o.Ticks += r.Count - len(r.Times)
	}
	outdated := a.now-max(r.Before, r.Written) > ReportInterval.Milliseconds() // no replica is up
	// o.Ticks can be too low in these cases, and is then shown with "at least":
	//
	//   - The report is old, so more ticks may have become due.
	//   - The replica that wrote the report has never loaded the checkpoint (AsOf is 0), so it may
	//     not know of earlier owed ticks.
	//   - That replica has stopped counting at jobscript.MaxCounted ticks.
	//   - All ticks that the report names have committed. It is then unknown how many of the
	//     report's unnamed ticks are still owed.
	isIncomplete := r.AsOf == 0 || r.Count >= jobscript.MaxCounted
	mayBeMore := outdated || isIncomplete || r.MayOmit(at)
	o.AtLeast = at < r.Before && mayBeMore
	// While ticks are owed, a replica that has the job repeats its report every ReportInterval. So
	// if no report was written and no run of the oldest tick began for maxSilence, probably no
	// replica has the job. The exception is a run that is still in progress, which shows that a
	// replica has the job.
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
