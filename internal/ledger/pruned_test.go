package ledger

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/script"
)

// A node has pruned three missed ticks from 07:00 to 08:00.
func TestHowManyPrunedTicksAreReported(t *testing.T) {
	t.Parallel()
	counted := intact.pruned()
	counted.stored.Pruned = []script.PrunedSpan{
		{Kind: script.StateMiss, Count: 3, First: msAt("07:00"), Last: msAt("08:00")}}
	droppedFrom := func(clock string) node {
		n := counted
		n.stored.Drop = script.Control{Version: 1, Since: msAt(clock), Until: msAt("08:00") + 1}
		return n
	}
	missed := committed("08:00", byA).inState(script.StateMiss)
	rerun := counted.with(missed.rerunAt("08:30", byB).ended(script.OutcomeOK))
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
			counted.with(committed("07:20", byA).ended(script.OutcomeOK))}, 3},
		{"an operator has dropped them", thrice(droppedFrom("07:00")), 0},
		{"an operator has dropped only the last", thrice(droppedFrom("08:00")), 3},
	} {
		if got := total(historyOf(c.nodes).Pruned); got != c.want {
			t.Errorf("%s: got %d ticks, want %d", c.name, got, c.want)
		}
	}
}
