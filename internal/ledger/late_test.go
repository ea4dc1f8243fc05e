package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// lateReads builds the reads of an overdue tick from a text with one word per node:
//
//   - "-" is a node that did not answer.
//   - The first letter is k (has data for that time), l (pruned that time) or f (lost its data).
//   - ":x" adds a tick record of owner x. Its state is "once" for x, y and z, and "run" for X, Y
//     and Z.
//   - "/y" means that y closed the tick as lost.
//   - A final "!" adds a run result.
//
// The owner "o" is the replica under test.
func lateReads(text string) (all []ledger.LateRead) {
	for word := range strings.FieldsSeq(text) {
		if word == "-" {
			all = append(all, ledger.LateRead{})
			continue
		}
		word, ended := strings.CutSuffix(word, "!")
		word, lost, _ := strings.Cut(word, "/")
		kind, mark, _ := strings.Cut(word, ":")
		r := ledger.LateRead{Ended: ended, Lost: lost, Forgot: kind == "f", Read: vote.Read{
			Answered: true, Granted: true, Knows: kind == "k", Owner: strings.ToLower(mark)}}
		if mark != "" {
			r.State = "once"
			if mark != r.Owner {
				r.State = "run"
			}
		}
		all = append(all, r)
	}
	return all
}

func isOurs(owner string) bool { return owner == "o" }

var lateVerdicts = []string{"undecided", "closed", "missed", "lost", "forgotten"}

func TestDecideLate(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, nodes, want string }{
		{"no node has a record", "k k k", "missed"},
		{"no record can be on a majority", "k k -", "missed"},
		{"too few were read", "k - -", "undecided"},
		{"a replica that may have died", "k:x k:x k", "lost"},
		{"it may have been a majority", "k:x k -", "lost"},
		{"one node has the result", "k:x k:x k!", "closed"},
		{"a restarted node has the result", "k:x k:x f!", "closed"},
		{"a version that writes no results", "k:X k:X k", "closed"},
		{"possibly such a version", "k:X k -", "undecided"},
		{"records on minorities", "k:x k:y k", "missed"},
		{"an attempt of ours that did not start", "k:o k:o k:o", "missed"},
		{"reported as lost", "k:x/y k:x/y k:x", "closed"},
		{"possibly reported as lost", "k:x/y k:x -", "undecided"},
		{"lost on one node is no majority", "k:x/y k:x k:x", "lost"},
		{"lost on one restarted node is no majority", "k k:x f/y", "lost"},
		{"our own unreported lost does not count", "k:x/o k:x/o k:x", "lost"},
		{"a tick once recorded as lost is never missed", "k/o k/o k", "lost"},
		{"data loss on a majority", "f f k", "forgotten"},
		{"data loss on a majority, and one node down", "f f -", "forgotten"},
		{"data loss on one node, and one node down", "f k -", "undecided"},
		{"data loss, reported since", "f/y f/y k", "closed"},
		{"data loss, possibly reported since", "f/y f -", "closed"},
		{"reported, then data loss on a majority", "k:x/y f:x f", "closed"},
		{"data loss, and our own unreported lost", "f/o f k", "forgotten"},
		{"pruning is not data loss", "l l k", "undecided"},
		{"five nodes, two of them down", "k:x k k - -", "lost"},
		{"five nodes, and no majority possible", "k:x k k k -", "missed"},
	} {
		got := lateVerdicts[ledger.DecideLate(lateReads(c.nodes), isOurs)]
		if got != c.want {
			t.Errorf("%s: %s: got %s, want %s", c.name, c.nodes, got, c.want)
		}
	}
}

// The reference considers everything that the nodes that were not read may have stored.
func TestDecideLateMatchesReference(t *testing.T) {
	t.Parallel()
	words := []string{"-", "k", "k", "k:x", "k:x", "k:X", "k:y", "k:o", "k:x/y", "k:x/o", "k/y", "f",
		"f/y",
		"f:x", "l", "l:x", "k:x!"}
	rng := rand.New(rand.NewPCG(1, 2))
	seen := make(map[string]int)
	for range 20_000 {
		var nodes []string
		for range 3 + 2*rng.IntN(2) {
			nodes = append(nodes, words[rng.IntN(len(words))])
		}
		text := strings.Join(nodes, " ")
		got, want := lateVerdicts[ledger.DecideLate(lateReads(text), isOurs)], referenceLate(nodes)
		if got != want {
			t.Fatalf("%s: got %s, want %s", text, got, want)
		}
		seen[got]++
	}
	for _, verdict := range lateVerdicts {
		if seen[verdict] < 100 {
			t.Errorf("%s came up only %d times", verdict, seen[verdict])
		}
	}
}

// referenceLate is a reference implementation of DecideLate.
func referenceLate(nodes []string) string {
	count := func(is func(string) bool) (n int) {
		for _, word := range nodes {
			if is(word) {
				n++
			}
		}
		return n
	}
	restarted := count(func(w string) bool { return w[0] == 'f' })
	known := count(func(w string) bool { return w[0] == 'k' })
	isMajority := func(n int) bool { return 2*n > len(nodes) }
	dataLost := !isMajority(len(nodes) - restarted)
	if count(func(w string) bool { return strings.HasSuffix(w, "!") }) > 0 {
		return "closed"
	}
	lostBy := func(by string) int {
		return count(func(w string) bool { return strings.HasSuffix(w, "/"+by) })
	}
	if n := lostBy("y"); n > 0 {
		if dataLost || isMajority(n) {
			return "closed"
		} else if isMajority(count(func(w string) bool { return w[0] != 'k' || strings.HasSuffix(w, "/y") })) {
			return "undecided"
		}
	}
	// Find the possible owners of the tick: x (in either case), y, or an owner that no node has
	// shown.
	could := make(map[string]bool)
	for _, by := range []string{"x", "y", "?"} {
		mark := func(w string) bool { return strings.Contains(strings.ToLower(w), ":"+by) }
		shown := count(mark)
		sure := count(func(w string) bool { return w[0] == 'k' && mark(w) })
		states := count(func(w string) bool { return strings.Contains(w, ":"+strings.ToUpper(by)) })
		promises := fmt.Sprint(by != "?" && states == 0)
		if isMajority(shown) {
			return map[string]string{"true": "lost", "false": "closed"}[promises]
		}
		if isMajority(sure+len(nodes)-known) && (shown > 0 || by == "?") {
			could[promises] = true
		}
	}
	switch began := lostBy("y")+lostBy("o") > 0; {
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

// attemptReads is like lateReads, for tick records with the state "try". A suffix such as "+2y"
// means attempt 2 by y.
func attemptReads(text string) (all []ledger.LateRead) {
	for word := range strings.FieldsSeq(text) {
		word, retry, _ := strings.Cut(word, "+")
		r := lateReads(word)[0]
		r.State = strings.Replace(r.State, "once", "try", 1)
		if retry != "" {
			r.Attempt, r.Again = int(retry[0]-'0'), retry[1:]
		}
		all = append(all, r)
	}
	return all
}

func TestDecideAttempt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, nodes, want string }{ // the last digit is the first node
		{"the first replica is gone", "k:x k:x k", "2 on 111 true"},
		{"it may never have begun", "k:x k -", "2 on 011 false"},
		{"one node is enough for a number", "k:x+2y k:x+3z k:x", "4 on 111 true"},
		{"our own attempt did not start", "k:x+3o k:x+3o k:x", "3 on 111 true"},
		{"a second attempt without a first", "k:x+2y k+2y k", "3 on 111 false"},
		{"a node that lost its data gets no commit", "k:x k:x f", "2 on 011 true"},
		{"an unreachable node may have data", "k:x f:x -", "2 on 001 true"},
		{"a majority may have lost a result", "k:x f:x f:x", "0 on 000 false"},
		{"one node records it as lost", "k:x/y k:x k:x", "0 on 000 false"},
	} {
		reads := attemptReads(c.nodes)
		if got := ledger.DecideLate(reads, isOurs); got != ledger.LateLost {
			t.Errorf("%s: %s: got %s, want lost", c.name, c.nodes, lateVerdicts[got])
		}
		next := ledger.DecideAttempt(reads, isOurs)
		if got := fmt.Sprintf("%d on %03b %t", next.Number, next.Nodes, next.Taken); got != c.want {
			t.Errorf("%s: %s: got %s, want %s", c.name, c.nodes, got, c.want)
		}
	}
}
