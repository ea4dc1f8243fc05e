package ledger

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

func TestStaysUndecided(t *testing.T) {
	t.Parallel()
	read := LateRead{Answered: true, Granted: true, Knows: true}
	young := LateRead{Answered: true, Granted: true, Forgot: true}
	var silent LateRead
	for name, test := range map[string]struct {
		reads   []LateRead
		joining vote.Set
		want    bool
	}{
		"a node is joining":             {[]LateRead{read, read, silent}, 0b100, true},
		"a node has joined":             {[]LateRead{read, read, young}, 0, true},
		"a node may still answer":       {[]LateRead{read, read, silent}, 0, false},
		"the tick may become forgotten": {[]LateRead{read, young, silent}, 0b100, false},
	} {
		if got := StaysUndecided(test.reads, test.joining); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// The fourth node is joining. Replica R has the previous list of three, and commits a rerun on two.
func TestAnswerWhileANodeIsJoining(t *testing.T) {
	t.Parallel()
	first := committed("08:00", byA).failedWith("timeout")
	rerun := first.rerunAt("08:59:01", "ql1:R/x.c")
	req := rerunOf(firstRun)
	req.Replaces = first.Record.Fencing
	for _, c := range []struct {
		name   string
		holder string // of the run lock
		now    string
		want   AnswerVerdict
	}{
		{"R holds the run lock, and may still be committing", "ql1:R/y", "08:59:02", AnswerPending},
		{"R still holds the run lock later", "ql1:R/y", "08:59:10", AnswerBegun},
		{"another replica holds the run lock", byB, "08:59:10", AnswerPending},
	} {
		n := intact.lockedAt("08:59:01", c.holder).clockAt(msAt(c.now))
		jobs := jobsOf(n.with(first), n.with(rerun), n.with(rerun), silent)
		got := DecideAnswerWhileJoining(req, jobs, 0b1000, 5*time.Second)
		if got.Verdict != c.want || (c.want == AnswerBegun && got.Token != rerun.Record.Fencing) {
			t.Errorf("%s: got %+v, want verdict %v for the rerun", c.name, got, c.want)
		}
	}
}

func TestResultIsCopiedOnlyIfANodeNeedsIt(t *testing.T) {
	t.Parallel()
	first := committed("08:00", byA).failedWith("timeout")
	for _, c := range []struct {
		name  string
		third node
		want  int
	}{
		{"a node has missed the run", intact, 1},
		{"a node has the result", intact.with(first), 0},
		{"a node has joined since the tick", emptiedAt("08:30"), 0},
		{"a node has pruned the tick", intact.pruned(), 0},
		{"a node has the record of a rerun that failed to commit",
			intact.with(first.rerunAt("08:30", byB)), 0},
	} {
		r := NewSnapshot(jobsOf(intact.with(first), intact.with(first), c.third))
		if got := r.LackingResults(); len(got) != c.want {
			t.Errorf("%s: got %v, want %d results", c.name, got, c.want)
		}
	}
}
