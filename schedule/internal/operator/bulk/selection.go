package bulk

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// A Tick is a tick of a job, as the operator has seen it.
type Tick struct {
	Job string
	ledger.TickStatus
}

// A Selection is the ticks with one status that were due in a period.
type Selection struct {
	Status   ledger.Status
	From, To time.Time // inclusive
	ErrorID  string    // if set, only ticks that failed with this error
}

// Covers reports whether a scheduled time is in the period.
func (s Selection) Covers(at time.Time) bool { return !at.Before(s.From) && !at.After(s.To) }

// Has reports whether a tick is selected.
func (s Selection) Has(t ledger.TickStatus) bool {
	return s.Covers(t.At) && s.matches(t) && IsEligible(t)
}

// HasRerun reports whether t is the rerun of a tick that was selected. A selection of failures with
// any error also has the reruns that did not succeed.
func (s Selection) HasRerun(t ledger.TickStatus) bool {
	anyFailure := s.Status == ledger.StatusFailed && s.ErrorID == ""
	if !t.Rerun || !s.Covers(t.At) {
		return false
	}
	return t.Origin.MayBe(s.Status, s.ErrorID) || (anyFailure && t.Status.IsRerunnable())
}

// HasPruned reports whether any ticks of a span may be selected.
func (s Selection) HasPruned(p ledger.PrunedSpan) bool {
	return !p.At.After(s.To) && !p.Last.Before(s.From) && s.matches(p.TickStatus)
}

// Gap reports whether selected ticks may have left a history, and no span counts them. If so, since
// is the time from which the history is complete. An exactly-once job has no gap, because its
// checkpoint says which ticks it owes.
func (s Selection) Gap(h ledger.JobHistory) (since time.Time, ok bool) {
	if h.ExactlyOnce {
		return time.Time{}, false
	}
	if s.Status != ledger.StatusPaused && s.Status != ledger.StatusSkipped { // those two have no spans
		since = h.SpansSince(s.Status)
		return since, since.UnixMilli() > 0 && s.From.Before(since)
	}
	since = firstListed(h)
	pruned := h.PrunedUpTo.UnixMilli() > 0 && !s.From.After(h.PrunedUpTo)
	if s.Status == ledger.StatusPaused && !h.Pause.Pause().InForce() {
		if end := pausesEnd(h); end.Before(since) {
			return end, pruned && s.From.Before(end)
		}
	}
	return since, pruned
}

// pausesEnd returns a time since which a job that is not paused has had no pause. The nodes keep
// only the record of the last pause, so its start says nothing about earlier ones.
func pausesEnd(h ledger.JobHistory) time.Time {
	if h.Pause.Until > 0 {
		return time.UnixMilli(h.Pause.Until).UTC()
	}
	return h.ReadAt.Add(-jobcommand.ControlTTL)
}

// firstListed returns the time from which a history lists each tick. It also has a few older ones.
func firstListed(h ledger.JobHistory) time.Time {
	for _, t := range slices.Backward(h.Ticks) {
		if t.At.After(h.PrunedUpTo) {
			return t.At
		}
	}
	return h.PrunedUpTo.Add(time.Millisecond)
}

func (s Selection) matches(t ledger.TickStatus) bool {
	return t.Status == s.Status && (s.ErrorID == "" || s.ErrorID == t.ErrorID())
}

// Overlaps reports whether two selections differ only in their periods, and these overlap.
func (s Selection) Overlaps(o Selection) bool {
	sameKind := s.Status == o.Status && s.ErrorID == o.ErrorID
	return sameKind && !s.From.After(o.To) && !o.From.After(s.To)
}

// Union returns s with a period that also covers that of o.
func (s Selection) Union(o Selection) Selection {
	s.From = clock.Earlier(s.From, o.From)
	s.To = clock.Later(s.To, o.To)
	return s
}

// Caution warns of the work that the rerun of a tick with a status can repeat, or returns "".
func Caution(status ledger.Status) string {
	const advice = " A rerun repeats that work, so check its effects first."
	switch status {
	case ledger.StatusFailed:
		return "A run that failed, timed out or was canceled may have done some or all of its work." +
			advice
	case ledger.StatusLost:
		return "A lost tick may have run fully or partly." + advice
	}
	return ""
}

// IsEligible reports whether a tick is recorded and was scheduled, and neither waits for a
// catch-up run nor was dropped.
func IsEligible(t ledger.TickStatus) bool {
	recorded := t.Token != 0 || t.Status == ledger.StatusLost
	return recorded && !t.Manual && !t.Waiting && t.DroppedBy == "" && !t.Passed
}
