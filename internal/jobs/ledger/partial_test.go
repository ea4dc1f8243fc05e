package ledger

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

func TestFindTickWithoutARecord(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		nodes []node
		want  Finding
	}{
		{"a majority has data for that time", []node{intact, intact, silent}, No},
		{"the silent node may list it as queued too", []node{intact.queued(), intact, silent}, Undecided},
		{"a restarted and the silent node may have had it",
			[]node{emptiedAt("08:30"), intact, silent}, Undecided},
		{"it is older than the history", []node{emptiedAt("08:30"), intact.pruned(), silent}, No},
	} {
		if _, got := historyOf(c.nodes, tickAt).FindTick(timeAt("08:00")); got != c.want {
			t.Errorf("%s: got finding %v, want %v", c.name, got, c.want)
		}
	}
}

func TestHasBacklog(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		nodes []node
		want  Finding
	}{
		{"a majority lists a tick", []node{intact.waiting(), intact.waiting(), silent}, Yes},
		{"a majority lists none", []node{intact, intact, silent}, No},
		{"the silent node decides", []node{intact.waiting(), intact, silent}, Undecided},
		{"a majority is silent", []node{intact, silent, silent}, Undecided},
	} {
		if got := historyOf(c.nodes).HasBacklog(); got != c.want {
			t.Errorf("%s: got finding %v, want %v", c.name, got, c.want)
		}
	}
}

// DropCatchUp has read the nodes while one was silent. Now no node lists the tick of 08:00, and
// none has its record any more.
func TestWasDroppedWithoutARecord(t *testing.T) {
	t.Parallel()
	restarted := withDataSince(msAt("08:30"))
	for _, c := range []struct {
		name        string
		before, now []node
		want        Finding
	}{
		{"a majority listed it",
			[]node{intact.waiting(), restarted.waiting(), silent}, thrice(intact.pruned()), Yes},
		{"one node listed it, and a majority showed that it had not run",
			[]node{intact.waiting(), intact, silent}, thrice(intact.pruned()), Yes},
		{"one node listed it, and it may have run",
			[]node{intact.waiting(), restarted, silent}, thrice(intact.pruned()), No},
		{"only the silent node can show whether it has run",
			[]node{intact.waiting(), restarted, silent}, []node{intact, restarted, silent}, Undecided},
	} {
		if got := historyOf(c.now).WasDropped(timeAt("08:00"), historyOf(c.before)); got != c.want {
			t.Errorf("%s: got finding %v, want %v", c.name, got, c.want)
		}
	}
}

// After Cancel, the page says that a run may not have ended only if a replica has claimed a tick.
func TestOnlyAClaimedTickHasAnUndecidedRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		nodes []node
		want  bool
	}{
		{"one node shows a run", []node{
			intact.with(committed("08:00", byA).inState(jobscript.StateRun)), intact, silent}, true},
		{"the tick waits for catch-up",
			[]node{intact.waiting(), withDataSince(msAt("08:30")).waiting(), silent}, false},
	} {
		if tick := historyOf(c.nodes).Ticks[0]; tick.IsRunUndecided() != c.want {
			t.Errorf("%s: got %v for %q, want %v", c.name, !c.want, tick, c.want)
		}
	}
}
