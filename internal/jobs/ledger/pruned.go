package ledger

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A PrunedSpan counts ticks that were missed, lost or failed when they left a job's history. They
// cannot be rerun.
type PrunedSpan struct {
	// TickStatus describes the first tick. It has only At, Status, Cause and the first line of Err.
	TickStatus
	Last  time.Time
	Count int
}

// Covers reports whether a scheduled time lies within the span.
func (s PrunedSpan) Covers(at time.Time) bool { return !at.Before(s.At) && !at.After(s.Last) }

var statusByKind = map[string]Status{jobscript.StateMiss: StatusMissed,
	jobscript.OutcomeLost: StatusLost, jobscript.OutcomeFail: StatusFailed}

// A spanList has one node's spans, and the times from which that node has displaced none.
type spanList struct {
	spans []PrunedSpan
	since jobscript.SpansSince
}

// totalSince adds up the ticks of the spans that do not end before the time for their kind.
func (l spanList) totalSince(since jobscript.SpansSince) (ticks int) {
	for _, s := range l.spans {
		if !s.Last.Before(sinceOf(since, s.Status)) {
			ticks += s.Count
		}
	}
	return ticks
}

// prunedSpans returns the job's pruned spans, which are those of the median node. It returns none
// unless a majority of the nodes has spans, or is about to have them. Its arguments are the ticks
// of the merged history, and the record of the job's last DropCatchUp.
//
// One node's count is not reliable. A node that was down while ticks were reported as missed counts
// too few. A node that was down during their reruns counts ticks that have since succeeded.
func (m *merger) prunedSpans(listed []TickStatus, drop jobscript.Control) spanList {
	var byNode []spanList
	for _, n := range m.nodes {
		// A node without spans stays out of byNode, for two reasons:
		//
		//   - Suppose that a missed tick has left the merged history, and that only node A has
		//     counted it in a span so far. The empty lists of B and C would be the median, so the
		//     tick would appear neither in the history nor in a span.
		//   - Suppose that only A has a span, because A missed the reruns of its ticks, and
		//     that C is silent. B would complete the majority below, and A's outdated span would be
		//     shown.
		if n.Job != nil && len(n.Pruned) > 0 {
			byNode = append(byNode, spanList{n.prunedSpans(listed, drop), n.SpansSince})
		}
	}
	if len(byNode) == 0 || len(byNode)+m.countAboutToPrune(listed) < vote.Majority(len(m.nodes)) {
		return spanList{}
	}
	return medianList(byNode)
}

// medianList sorts the lists by their numbers of ticks, and returns the median. It first compares
// the period that all lists still cover.
//
// Suppose that a job fails every hour, and that all lists are full. The nodes A and B have counted
// the ticks of 05:00 to 12:00. C prunes later, and has those of 02:00 to 09:00. All totals are
// equal, but with C's list the ticks of 10:00 to 12:00 would be in neither a span nor the history.
func medianList(lists []spanList) spanList {
	var common jobscript.SpansSince
	for _, l := range lists {
		common = laterSince(common, l.since)
	}
	slices.SortStableFunc(lists, func(a, b spanList) int {
		return cmp.Or(a.totalSince(common)-b.totalSince(common), total(a.spans)-total(b.spans))
	})
	return lists[len(lists)/2]
}

// laterSince returns the later time for each kind of span.
func laterSince(a, b jobscript.SpansSince) jobscript.SpansSince {
	return jobscript.SpansSince{
		Miss: max(a.Miss, b.Miss), Lost: max(a.Lost, b.Lost), Fail: max(a.Fail, b.Fail)}
}

// spansSince returns the times from which a majority of the nodes has displaced no span.
func (r Snapshot) spansSince() jobscript.SpansSince {
	return jobscript.SpansSince{
		Miss: r.majority(func(j *jobscript.Job) int64 { return j.SpansSince.Miss }),
		Lost: r.majority(func(j *jobscript.Job) int64 { return j.SpansSince.Lost }),
		Fail: r.majority(func(j *jobscript.Job) int64 { return j.SpansSince.Fail }),
	}
}

// SpansSince returns the time from which h.Pruned counts every pruned tick that had the given
// status. Only missed, lost and failed ticks have spans. For any other status, the result is zero.
func (h JobHistory) SpansSince(status Status) time.Time { return sinceOf(h.spansSince, status) }

func sinceOf(since jobscript.SpansSince, status Status) time.Time {
	switch status {
	case StatusMissed:
		return timeOf(since.Miss)
	case StatusLost:
		return timeOf(since.Lost)
	case StatusFailed:
		return timeOf(since.Fail)
	}
	return time.Time{}
}

// countAboutToPrune counts the nodes that have no spans yet, but still store a missed, lost or
// failed tick that the merged history lacks. Its argument has the ticks of that history.
//
// Nodes do not prune at the same moment. Suppose that a missed tick has left the merged history,
// and that only node A has counted it in a span. Node B still stores the tick. If B did not count
// towards the majority in prunedSpans, A's span would be ignored, and the tick would appear neither
// in the history nor in a span.
func (m *merger) countAboutToPrune(listed []TickStatus) (nodes int) {
	isUnlisted := func(t jobscript.Tick) bool {
		_, counts := statusByKind[cmp.Or(t.Result.Outcome, t.Record.State)]
		return counts &&
			!slices.ContainsFunc(listed, func(l TickStatus) bool { return l.At.UnixMilli() == t.At })
	}
	for _, n := range m.nodes {
		if n.Job != nil && len(n.Pruned) == 0 && slices.ContainsFunc(n.Ticks, isUnlisted) {
			nodes++
		}
	}
	return nodes
}

func total(spans []PrunedSpan) (ticks int) {
	for _, s := range spans {
		ticks += s.Count
	}
	return ticks
}

// prunedSpans returns the node's spans. Its arguments are the ticks of the merged history, and the
// record of the job's last DropCatchUp.
//
// A span's count leaves out the ticks that the merged history still has. Suppose that the node has
// pruned three missed ticks from 07:00 to 08:00, and that another node still has the tick of 08:00.
// The history lists that tick, as missed or with the status of its rerun. So the span counts only
// two ticks.
//
// A span of missed ticks is left out if DropCatchUp has dropped all of its ticks. If only some of
// them were dropped, the count stays as it is.
func (n nodeHistory) prunedSpans(listed []TickStatus, drop jobscript.Control) (spans []PrunedSpan) {
	for _, stored := range n.Pruned {
		s := PrunedSpan{TickStatus{At: timeOf(stored.First), Status: statusByKind[stored.Kind]},
			timeOf(stored.Last), stored.Count}
		if s.Status == StatusFailed {
			s.Err = storedText(stored.Cause)
		} else if cause, err := strconv.ParseUint(stored.Cause, 10, 8); err == nil {
			s.Cause = Cause(cause)
		}
		for _, t := range listed {
			prunedHere := s.Covers(t.At) && n.ticks[t.At.UnixMilli()].At == 0
			wasCounted := t.Status == s.Status || t.Rerun
			if prunedHere && wasCounted {
				s.Count--
			}
		}
		dropped := s.Status == StatusMissed && drop.Since <= stored.First && stored.Last < drop.Until
		if s.Count > 0 && !dropped {
			spans = append(spans, s)
		}
	}
	return spans
}

// UnrecordedSpans returns spans that count the given ticks, which are in ms and oldest first. If a
// replica reports more than MaxTicks ticks at once, only the newest get a record, and the others
// are stored as these spans. The argument kind becomes the Kind of each span, and owner is the
// owner token of the reporting claim.
func UnrecordedSpans(kind, owner string, ticks []int64) (spans []jobscript.PrunedSpan) {
	for _, at := range ticks {
		cause := ""
		if c := causeOf(owner, at); c != CauseUnknown && kind == jobscript.StateMiss {
			cause = strconv.Itoa(int(c))
		}
		if len(spans) == 0 || spans[len(spans)-1].Cause != cause {
			spans = append(spans, jobscript.PrunedSpan{Kind: kind, First: at, Cause: cause})
		}
		last := &spans[len(spans)-1]
		last.Count++
		last.Last = at
	}
	return spans
}
