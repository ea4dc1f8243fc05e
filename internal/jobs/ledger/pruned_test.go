package ledger

import (
	"fmt"
	"slices"
	"testing"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// A node has pruned three missed ticks from 07:00 to 08:00.
func TestHowManyPrunedTicksAreReported(t *testing.T) {
	t.Parallel()
	counted := intact.pruned()
	counted.stored.Pruned = []jobscript.PrunedSpan{
		{Kind: jobscript.StateMiss, Count: 3, First: msAt("07:00"), Last: msAt("08:00")}}
	droppedFrom := func(clock string) node {
		n := counted
		n.stored.Drop = jobscript.Control{Version: 1, Since: msAt(clock), Until: msAt("08:00") + 1}
		return n
	}
	missed := committed("08:00", byA).inState(jobscript.StateMiss)
	rerun := counted.with(missed.rerunAt("08:30", byB).ended(jobscript.OutcomeOK))
	for _, c := range []struct {
		name  string
		nodes []node
		want  int
	}{
		{"all nodes have counted them", thrice(counted), 3},
		{"only a node that missed their reruns has counted them",
			[]node{counted, intact.pruned(), intact.pruned()}, 0},
		{"one node still has a tick, which was rerun", []node{counted, counted, rerun}, 2},
		{"one node still has a success from that period", []node{counted, counted,
			counted.with(committed("07:20", byA).ended(jobscript.OutcomeOK))}, 3},
		{"an operator has dropped them", thrice(droppedFrom("07:00")), 0},
		{"an operator has dropped only the last", thrice(droppedFrom("08:00")), 3},
	} {
		if got := total(historyOf(c.nodes).Pruned); got != c.want {
			t.Errorf("%s: got %d ticks, want %d", c.name, got, c.want)
		}
	}
}

// A job fails every hour, and each node has room for eight spans. The nodes prune at different
// times, so their lists have the same total but cover different hours.
func TestFullListsOfSpansCountEachFailureSinceTheirStart(t *testing.T) {
	t.Parallel()
	hour := func(h int) int64 { return msAt(fmt.Sprintf("%02d:00", h)) }
	prunedUpTo := func(last int) node {
		n := intact.pruned()
		for h := last - 7; h <= last; h++ {
			n.stored.Pruned = append(n.stored.Pruned,
				jobscript.PrunedSpan{Kind: jobscript.OutcomeFail, Count: 1, First: hour(h), Last: hour(h)})
		}
		n.stored.SpansSince.Fail = hour(last-8) + 1
		return n
	}
	const byMajority = 12
	for _, lasts := range [][3]int{{9, 12, 12}, {12, 9, 12}, {12, 12, 9}, {9, 12, 13}, {9, 13, 12},
		{12, 9, 13}, {12, 13, 9}, {13, 9, 12}, {13, 12, 9}} {
		got := historyOf([]node{prunedUpTo(lasts[0]), prunedUpTo(lasts[1]), prunedUpTo(lasts[2])})
		since := got.SpansSince(StatusFailed)
		if latest := timeOf(hour(5) + 1); since.After(latest) {
			t.Errorf("pruned up to %v: complete since %v, want at most %v", lasts, since, latest)
		}
		for h := 1; h <= byMajority; h++ {
			at := timeOf(hour(h))
			isCounted := slices.ContainsFunc(got.Pruned, func(s PrunedSpan) bool { return s.Covers(at) })
			if !isCounted && !at.Before(since) {
				t.Errorf("pruned up to %v: complete since %v, but lacks %v", lasts, since, at)
			}
		}
	}
}
