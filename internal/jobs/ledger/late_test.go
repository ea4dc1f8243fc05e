package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// A lateNode is what one node shows of an overdue tick.
type lateNode ledger.LateRead

// Nodes that show no record of the tick.
var (
	silent = lateNode{}
	intact = lateNode{Answered: true, Granted: true, Knows: true}
	pruned = lateNode{Answered: true, Granted: true}
	wiped  = lateNode{Answered: true, Granted: true, Forgot: true}
)

// self is an owner token that the replica under test has abandoned.
const self = "self"

func isAbandoned(owner string) bool { return owner == self }

// record adds a tick record that promises a run result.
func (n lateNode) record(owner string) lateNode {
	n.Owner = owner
	n.State = "once"
	return n
}

// oldRecord adds a tick record of a version that writes no results.
func (n lateNode) oldRecord(owner string) lateNode {
	n.Owner = owner
	n.State = "run"
	return n
}

// lostBy adds that an owner has closed the tick as lost.
func (n lateNode) lostBy(owner string) lateNode {
	n.Lost = owner
	return n
}

// ungranted returns the node as it is while another replica holds its claim lock.
func (n lateNode) ungranted() lateNode {
	n.Granted = false
	return n
}

// result adds a run result.
func (n lateNode) result() lateNode {
	n.Ended = true
	return n
}

// attempt adds a further attempt.
func (n lateNode) attempt(number int, owner string) lateNode {
	n.Attempt = number
	n.Again = owner
	return n
}

func lateReads(nodes []lateNode) (all []ledger.LateRead) {
	for _, n := range nodes {
		all = append(all, ledger.LateRead(n))
	}
	return all
}

var lateVerdicts = []string{"undecided", "closed", "missed", "lost", "forgotten"}

func TestDecideLate(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, want string
		nodes      []lateNode
	}{
		{"no node has a record", "missed",
			[]lateNode{intact, intact, intact}},
		{"no record can be on a majority", "missed",
			[]lateNode{intact, intact, silent}},
		{"too few were read", "undecided",
			[]lateNode{intact, silent, silent}},
		{"a replica that may have died", "lost",
			[]lateNode{intact.record("x"), intact.record("x"), intact}},
		{"it may have been a majority", "lost",
			[]lateNode{intact.record("x"), intact, silent}},
		{"one node has the result", "closed",
			[]lateNode{intact.record("x"), intact.record("x"), intact.result()}},
		{"a restarted node has the result", "closed",
			[]lateNode{intact.record("x"), intact.record("x"), wiped.result()}},
		{"a version that writes no results", "closed",
			[]lateNode{intact.oldRecord("x"), intact.oldRecord("x"), intact}},
		{"possibly such a version", "undecided",
			[]lateNode{intact.oldRecord("x"), intact, silent}},
		{"such a version has only the node that did not grant the claim", "lost",
			[]lateNode{intact.oldRecord("x").ungranted(), intact.record("y"), intact}},
		{"records on minorities", "missed",
			[]lateNode{intact.record("x"), intact.record("y"), intact}},
		{"an abandoned claim that did not start", "missed",
			[]lateNode{intact.record(self), intact.record(self), intact.record(self)}},
		{"reported as lost", "closed",
			[]lateNode{intact.record("x").lostBy("y"), intact.record("x").lostBy("y"),
				intact.record("x")}},
		{"possibly reported as lost", "undecided",
			[]lateNode{intact.record("x").lostBy("y"), intact.record("x"), silent}},
		{"lost on one node is no majority", "lost",
			[]lateNode{intact.record("x").lostBy("y"), intact.record("x"), intact.record("x")}},
		{"lost on one restarted node is no majority", "lost",
			[]lateNode{intact, intact.record("x"), wiped.lostBy("y")}},
		{"our own unreported lost does not count", "lost",
			[]lateNode{intact.record("x").lostBy(self), intact.record("x").lostBy(self),
				intact.record("x")}},
		{"a tick once recorded as lost is never missed", "lost",
			[]lateNode{intact.lostBy(self), intact.lostBy(self), intact}},
		{"data loss on a majority", "forgotten",
			[]lateNode{wiped, wiped, intact}},
		{"data loss on a majority, and one node down", "forgotten",
			[]lateNode{wiped, wiped, silent}},
		{"data loss on one node, and one node down", "undecided",
			[]lateNode{wiped, intact, silent}},
		{"data loss, reported since", "closed",
			[]lateNode{wiped.lostBy("y"), wiped.lostBy("y"), intact}},
		{"data loss, possibly reported since", "closed",
			[]lateNode{wiped.lostBy("y"), wiped, silent}},
		{"reported, then data loss on a majority", "closed",
			[]lateNode{intact.record("x").lostBy("y"), wiped.record("x"), wiped}},
		{"data loss, and our own unreported lost", "forgotten",
			[]lateNode{wiped.lostBy(self), wiped, intact}},
		{"pruning is not data loss", "undecided",
			[]lateNode{pruned, pruned, intact}},
		{"five nodes, two of them down", "lost",
			[]lateNode{intact.record("x"), intact, intact, silent, silent}},
		{"five nodes, and no majority possible", "missed",
			[]lateNode{intact.record("x"), intact, intact, intact, silent}},
	} {
		got := lateVerdicts[ledger.DecideLate(lateReads(c.nodes), isAbandoned)]
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

// The reference considers everything that the nodes that were not read may have stored.
func TestDecideLateMatchesReference(t *testing.T) {
	t.Parallel()
	kinds := []lateNode{
		silent, intact, intact, intact.record("x"), intact.record("x"),
		intact.oldRecord("x"), intact.record("y"), intact.record(self),
		intact.record("x").lostBy("y"), intact.record("x").lostBy(self), intact.lostBy("y"),
		wiped, wiped.lostBy("y"), wiped.record("x"), pruned, pruned.record("x"),
		intact.record("x").result(),
	}
	rng := rand.New(rand.NewPCG(1, 2))
	seen := make(map[string]int)
	for range 20_000 {
		var nodes []lateNode
		for range 3 + 2*rng.IntN(2) {
			nodes = append(nodes, kinds[rng.IntN(len(kinds))])
		}
		got := lateVerdicts[ledger.DecideLate(lateReads(nodes), isAbandoned)]
		if want := referenceLate(nodes); got != want {
			t.Fatalf("%+v: got %s, want %s", nodes, got, want)
		}
		seen[got]++
	}
	for _, verdict := range lateVerdicts {
		if seen[verdict] < 100 {
			t.Errorf("%s came up %d times, want at least 100", verdict, seen[verdict])
		}
	}
}

// referenceLate is a reference implementation of DecideLate.
func referenceLate(nodes []lateNode) string {
	count := func(is func(lateNode) bool) (n int) {
		for _, node := range nodes {
			if is(node) {
				n++
			}
		}
		return n
	}
	restarted := count(func(n lateNode) bool { return n.Forgot })
	known := count(func(n lateNode) bool { return n.Knows })
	isMajority := func(n int) bool { return 2*n > len(nodes) }
	dataLost := !isMajority(len(nodes) - restarted)
	if count(func(n lateNode) bool { return n.Ended }) > 0 {
		return "closed"
	}
	lostBy := func(by string) int {
		return count(func(n lateNode) bool { return n.Lost == by })
	}
	if n := lostBy("y"); n > 0 {
		if dataLost || isMajority(n) {
			return "closed"
		} else if isMajority(count(func(n lateNode) bool { return !n.Knows || n.Lost == "y" })) {
			return "undecided"
		}
	}
	// Find the possible owners of the tick: x, y, or an owner that no node has shown.
	could := make(map[string]bool)
	for _, by := range []string{"x", "y", "?"} {
		mark := func(n lateNode) bool { return n.Owner == by }
		shown := count(mark)
		sure := count(func(n lateNode) bool { return n.Knows && mark(n) })
		states := count(func(n lateNode) bool { return mark(n) && n.State == "run" })
		promises := fmt.Sprint(by != "?" && states == 0)
		if isMajority(shown) {
			return map[string]string{"true": "lost", "false": "closed"}[promises]
		}
		if isMajority(sure+len(nodes)-known) && (shown > 0 || by == "?") {
			could[promises] = true
		}
	}
	switch began := lostBy("y")+lostBy(self) > 0; {
	case len(could) == 0 && began:
		return "lost"
	case len(could) == 0:
		return "missed"
	case dataLost:
		return "forgotten"
	case !could["false"]:
		return "lost"
	}
	return "undecided"
}

// attemptReads is like lateReads, for a job with several attempts.
func attemptReads(nodes []lateNode) []ledger.LateRead {
	all := lateReads(nodes)
	for i := range all {
		if all[i].State == "once" {
			all[i].State = "try"
		}
	}
	return all
}

func TestDecideAttempt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		nodes []lateNode
		want  ledger.NextAttempt // in Nodes, the last bit is the first node
	}{
		{"the first replica is gone",
			[]lateNode{intact.record("x"), intact.record("x"), intact},
			ledger.NextAttempt{Number: 2, Nodes: 0b111, Taken: true}},
		{"it may never have begun",
			[]lateNode{intact.record("x"), intact, silent},
			ledger.NextAttempt{Number: 2, Nodes: 0b011}},
		{"one node is enough for a number",
			[]lateNode{intact.record("x").attempt(2, "y"), intact.record("x").attempt(3, "z"),
				intact.record("x")},
			ledger.NextAttempt{Number: 4, Nodes: 0b111, Taken: true}},
		{"our own attempt did not start",
			[]lateNode{intact.record("x").attempt(3, self), intact.record("x").attempt(3, self),
				intact.record("x")},
			ledger.NextAttempt{Number: 3, Nodes: 0b111, Taken: true}},
		{"a second attempt without a first",
			[]lateNode{intact.record("x").attempt(2, "y"), intact.attempt(2, "y"), intact},
			ledger.NextAttempt{Number: 3, Nodes: 0b111}},
		{"a node that lost its data gets no commit",
			[]lateNode{intact.record("x"), intact.record("x"), wiped},
			ledger.NextAttempt{Number: 2, Nodes: 0b011, Taken: true}},
		{"an unreachable node may have data",
			[]lateNode{intact.record("x"), wiped.record("x"), silent},
			ledger.NextAttempt{Number: 2, Nodes: 0b001, Taken: true}},
		{"a majority may have lost a result",
			[]lateNode{intact.record("x"), wiped.record("x"), wiped.record("x")},
			ledger.NextAttempt{}},
		{"one node records it as lost",
			[]lateNode{intact.record("x").lostBy("y"), intact.record("x"), intact.record("x")},
			ledger.NextAttempt{}},
	} {
		reads := attemptReads(c.nodes)
		if got := ledger.DecideLate(reads, isAbandoned); got != ledger.LateLost {
			t.Errorf("%s: got %s, want lost", c.name, lateVerdicts[got])
		}
		if got := ledger.DecideAttempt(reads, isAbandoned); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}
