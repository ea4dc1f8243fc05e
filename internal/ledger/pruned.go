package ledger

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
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

var statusByKind = map[string]Status{script.StateMiss: StatusMissed,
	script.OutcomeLost: StatusLost, script.OutcomeFail: StatusFailed}

// prunedSpans returns the job's pruned spans, taken from the node with the median count of ticks.
// It returns nil unless a majority of the nodes has spans, or is about to have them. The argument
// listed holds the ticks of the merged history.
//
// One node's count is not reliable. A node that was down while ticks were reported as missed counts
// too few. A node that was down during their reruns counts ticks that have since succeeded.
func (m *merger) prunedSpans(listed []TickStatus, drop script.Control) []PrunedSpan {
	var byNode [][]PrunedSpan
	for _, n := range m.nodes {
		// A node without spans stays out of byNode. Suppose that node A has pruned a missed tick,
		// and that B and C are about to. Their empty lists would be the median, and the tick would
		// be neither listed nor counted. Nodes without spans would also count towards the majority
		// below, and could confirm a single node's stale span.
		if n.Job != nil && len(n.Pruned) > 0 {
			byNode = append(byNode, n.prunedSpans(listed, drop))
		}
	}
	if len(byNode) == 0 || len(byNode)+m.countAboutToPrune(listed) < vote.Majority(len(m.nodes)) {
		return nil
	}
	slices.SortStableFunc(byNode, func(a, b []PrunedSpan) int { return total(a) - total(b) })
	return byNode[len(byNode)/2]
}

// spansSince returns the times from which a majority of the nodes has displaced no span.
func (r Snapshot) spansSince() script.SpansSince {
	return script.SpansSince{
		Miss: r.majority(func(j *script.Job) int64 { return j.SpansSince.Miss }),
		Lost: r.majority(func(j *script.Job) int64 { return j.SpansSince.Lost }),
		Fail: r.majority(func(j *script.Job) int64 { return j.SpansSince.Fail }),
	}
}

// SpansSince returns the time from which h.Pruned counts every pruned tick that had the given
// status. Only missed, lost and failed ticks have spans. For any other status, the result is zero.
func (h JobHistory) SpansSince(status Status) time.Time {
	switch status {
	case StatusMissed:
		return timeOf(h.spansSince.Miss)
	case StatusLost:
		return timeOf(h.spansSince.Lost)
	case StatusFailed:
		return timeOf(h.spansSince.Fail)
	}
	return time.Time{}
}

// countAboutToPrune counts the nodes that have no spans yet, but store a missed, lost or failed
// tick that the merged history (the argument listed) no longer has.
//
// Nodes do not prune at the same moment. A tick can thus leave the merged history while only one
// node has counted it in a span. Unless the other nodes count towards the majority in prunedSpans,
// the tick would be neither listed nor counted.
func (m *merger) countAboutToPrune(listed []TickStatus) (nodes int) {
	isUnlisted := func(t script.Tick) bool {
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

// prunedSpans returns the node's spans. Their counts leave out the ticks that the merged history
// (the argument listed) still has.
//
// Suppose that the node has pruned three missed ticks from 07:00 to 08:00, and that another node
// still has the tick of 08:00. The history lists that tick, as missed or with the status of its
// rerun. So the span counts only two ticks.
//
// A span of missed ticks is left out if an operator has dropped all of it. A drop of only some of
// its ticks leaves the count as it is.
func (n nodeHistory) prunedSpans(listed []TickStatus, drop script.Control) (spans []PrunedSpan) {
	for _, stored := range n.Pruned {
		s := PrunedSpan{TickStatus{At: timeOf(stored.First), Status: statusByKind[stored.Kind]},
			timeOf(stored.Last), stored.Count}
		if s.Status == StatusFailed {
			s.Err = truncate(stored.Cause)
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

// UnrecordedSpans returns the spans that count the ticks which a claim closes without writing a
// record. The argument kind becomes the Kind of each span, and owner is the claim's owner token.
// The ticks are in ms, oldest first.
func UnrecordedSpans(kind, owner string, ticks []int64) (spans []script.PrunedSpan) {
	for _, at := range ticks {
		cause := ""
		if c := causeOf(owner, at); c != CauseUnknown && kind == script.StateMiss {
			cause = strconv.Itoa(int(c))
		}
		if len(spans) == 0 || spans[len(spans)-1].Cause != cause {
			spans = append(spans, script.PrunedSpan{Kind: kind, First: at, Cause: cause})
		}
		last := &spans[len(spans)-1]
		last.Count++
		last.Last = at
	}
	return spans
}
