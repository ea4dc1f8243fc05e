package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file says what a job with a checkpoint owes, for readers that cannot reach its database.
// Replicas report their copies of the checkpoint, and later runs correct those reports. No replica
// decides by the result whether a scheduled tick runs.
//
// A report can be stale, so it only explains, and refuses requests early. It lacks the database's
// error, which may hold secrets.

// ReportInterval is how often a replica repeats a report of owed ticks that has not changed.
const ReportInterval = 2 * time.Minute

// maxSilence is how long a replica with the job can leave owed ticks without a report.
const maxSilence = 2*ReportInterval + MaxQuietDelay

// UnattendedText explains Owed.Unattended.
const UnattendedText = "The job seems to be removed, or its replicas are down." +
	" Owed ticks run only if a replica has the job."

// MaxQuietDelay is how long a tick may be owed without an error before its job needs attention.
const MaxQuietDelay = time.Minute

// Where the last error of an owed tick arose. These are stored, and label a metric.
const (
	OwedByRun      = "run"
	OwedByDatabase = "database"
	OwedBySource   = "source"
	OwedByNodes    = "nodes"
)

var owedClauses = map[string]string{
	OwedByRun:      ", because runs fail",
	OwedByDatabase: ", because the database fails",
	OwedBySource:   ", because the source fails",
	OwedByNodes:    ", because of a fault of Redis",
}

// minBackoff and maxBackoff bound the time between two attempts of an owed tick.
const minBackoff, maxBackoff = 5 * time.Second, 5 * time.Minute

// Backoff returns the time between a failed attempt of an owed tick and the next.
func Backoff(attempt int) time.Duration {
	return min(minBackoff<<min(max(attempt-1, 0), 10), maxBackoff)
}

// These errors say why a job with a checkpoint refuses a manual run or a rerun.
var (
	ErrOwesEarlier = errors.New("an earlier tick is owed")
	ErrNotOwed     = errors.New("the tick is not owed")
)

// Owed describes the due ticks of a job that have not committed. It is zero if none is known.
type Owed struct {
	Oldest  time.Time
	Ticks   int
	AtLeast bool   // there may be more
	Cause   string // of the oldest tick's last error, or empty
	Err     string // that error, if it arose in a run

	Unattended bool // the job's row is deleted or invalid, or the reports have stopped
}

// Count returns a text such as "3 ticks".
func (o Owed) Count() string {
	text := fmt.Sprintf("%d tick", o.Ticks)
	if o.Ticks != 1 {
		text += "s"
	}
	if o.AtLeast {
		return "at least " + text
	}
	return text
}

// Because returns a clause about the cause that starts with a comma, or "".
func (o Owed) Because() string { return owedClauses[o.Cause] }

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

// LastReport returns the oldest tick of the newest report of owed ticks, and when a replica wrote
// that report. Both are zero if it has no tick.
func (r Snapshot) LastReport() (oldest, written time.Time) {
	report := newAccount(r.nodes, 0).report
	if report.Count == 0 {
		return oldest, written
	}
	return timeOf(report.First()), timeOf(report.Written)
}

// addTo adds the ticks that are owed or were given up to a history. Without a majority it adds only
// the latter, because the silent nodes may have later commits.
func (a account) addTo(h *JobHistory, majority bool) {
	if !h.ExactlyOnce && len(a.givenUp) == 0 {
		return
	}
	if h.ExactlyOnce {
		h.Pruned = nil // no such tick needs a rerun
	}
	a.settled = a.movedSinceReport(h.Ticks)
	a.reached = max(a.settled, a.report.Done)
	if a.report.AsOf > 0 {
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
			h.Ticks[i].Unattended = t.Owed && (t.IfDue || a.stopped || h.Owed.Unattended)
		}
	}
}

// movedSinceReport returns the time to which runs or a Skip have moved the checkpoint since the
// report, or 0. Earlier commits do not count, because a backfill may have moved it back since.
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

// Last returns the newest tick, apart from owed ticks that no replica has tried yet.
func (h *JobHistory) Last() (TickStatus, bool) {
	for _, t := range h.Ticks {
		if !t.IsUntried() {
			return t, true
		}
	}
	return TickStatus{}, false
}

// MayBeExactlyOnce reports whether the job's last run had a checkpoint, although the job is not
// marked. Either the option was just removed, or a replica of v0.5.0 has announced the job.
func (h *JobHistory) MayBeExactlyOnce() bool {
	last := slices.IndexFunc(h.Ticks, func(t TickStatus) bool { return t.Token != 0 })
	return !h.ExactlyOnce && last >= 0 && h.Ticks[last].hasCheckpoint
}

// markGivenUp reports whether t was given up, and no backfill has brought it back.
func (a account) markGivenUp(t *TickStatus) bool {
	at := t.At.UnixMilli()
	if at > a.settled || t.Status == StatusDone || t.Status == StatusRunning ||
		at <= a.pruned && t.Token == 0 {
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
		t.Passed = unfinished && t.Status != StatusRunning
		t.Committed = t.Passed && (at == r.Done || strings.HasPrefix(t.Err, NotRepeated))
		// The tick of 03:00 fails, and the job is then moved to 04:00. The report owes nothing before
		// 04:00, although the checkpoint has not moved.
		t.Removed = t.Passed && at > a.reached
	case !t.hasCheckpoint && t.Began.UnixMilli() >= r.AsOf: // it ran without the option, in a deploy
	case r.Names(at), unfinished:
		t.Owed = true
	case t.Token != 0, at > a.now:
	case r.MayOmit(at), t.Status != StatusUnknown && (at >= r.Before || at < r.First()):
		t.Owed = true
		t.IfDue = true
	}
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
	o.AtLeast = at < r.Before &&
		(outdated || r.AsOf == 0 || r.Count >= script.MaxCounted || r.MayOmit(at))
	silent := a.now-max(r.Written, oldest.Began.UnixMilli()) > maxSilence.Milliseconds()
	o.Unattended = a.stopped || silent && oldest.Status != StatusRunning
	if at == r.First() && owedClauses[r.Cause] != "" {
		o.Cause = r.Cause
	}
	if oldest.Status != StatusFailed || o.Cause != "" && o.Cause != OwedByRun {
		return
	}
	o.Cause = OwedByRun
	o.Err = oldest.Err
	if !h.Pause.Pause().InForce() && !o.Unattended {
		oldest.NextRetry = oldest.Began.Add(oldest.Took + Backoff(oldest.Attempt))
	}
}
