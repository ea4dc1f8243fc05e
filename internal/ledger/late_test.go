package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// lateReads makes what nodes say of a late tick from a text with one word for each node. "-" is a
// silent node. Otherwise the word begins with k (it knows the time of the tick), l (it has dropped
// marks of that time) or f (it has forgotten that time). After a colon come the owner of the mark and
// its state: x, y or z for once, X, Y or Z for run; then, with a slash, who closed it as lost. An
// exclamation mark at the end stands for the end of a run.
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
	for _, c := range []struct{ claim, nodes, want string }{
		{"nobody has a mark", "k k k", "missed"},
		{"nor is one possible", "k k -", "missed"},
		{"too few were read", "k - -", "undecided"},
		{"a runner that may have died", "k:x k:x k", "lost"},
		{"it may have been a majority", "k:x k -", "lost"},
		{"its end is on any node", "k:x k:x k!", "closed"},
		{"also on one that has forgotten the tick", "k:x k:x f!", "closed"},
		{"a version that notes no ends", "k:X k:X k", "closed"},
		{"it may have been one", "k:X k -", "undecided"},
		{"marks of a minority", "k:x k:y k", "missed"},
		{"an attempt of ours that did not start", "k:o k:o k:o", "missed"},
		{"told as lost", "k:x/y k:x/y k:x", "closed"},
		{"it may have been told", "k:x/y k:x -", "undecided"},
		{"C7: one node with lost is nobody's majority", "k:x/y k:x k:x", "lost"},
		{"C7: nor is one that has restarted", "k k:x f/y", "lost"},
		{"C7: nor is our own that we did not tell", "k:x/o k:x/o k:x", "lost"},
		{"C7: what began to be lost stays so", "k/o k/o k", "lost"},
		{"most have forgotten it", "f f k", "forgotten"},
		{"most have forgotten it, and one is silent", "f f -", "forgotten"},
		{"one has forgotten it, and one is silent", "f k -", "undecided"},
		{"forgotten, and told since", "f/y f/y k", "closed"},
		{"forgotten, and perhaps told since", "f/y f -", "closed"},
		{"told, and then forgotten by most", "k:x/y f:x f", "closed"},
		{"forgotten, and our own that we did not tell", "f/o f k", "forgotten"},
		{"dropped is not forgotten", "l l k", "undecided"},
		{"five nodes, two of them silent", "k:x k k - -", "lost"},
		{"five nodes, and no majority possible", "k:x k k k -", "missed"},
	} {
		got := lateVerdicts[ledger.DecideLate(lateReads(c.nodes), isOurs)]
		if got != c.want {
			t.Errorf("%s: %s: got %s, want %s", c.claim, c.nodes, got, c.want)
		}
	}
}

// TestDecideLateAgreesWithATwin compares the verdict with what follows from everything that the nodes
// which were not read may have on record.
func TestDecideLateAgreesWithATwin(t *testing.T) {
	t.Parallel()
	words := []string{"-", "k", "k", "k:x", "k:x", "k:X", "k:y", "k:o", "k:x/y", "k:x/o", "k/y", "f", "f/y",
		"f:x", "l", "l:x", "k:x!"}
	dice := rand.New(rand.NewPCG(1, 2))
	seen := make(map[string]int)
	for range 20_000 {
		var nodes []string
		for range 3 + 2*dice.IntN(2) {
			nodes = append(nodes, words[dice.IntN(len(words))])
		}
		text := strings.Join(nodes, " ")
		got, want := lateVerdicts[ledger.DecideLate(lateReads(text), isOurs)], lateTwin(nodes)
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

// lateTwin decides by going through all that can be on the nodes that were not read.
func lateTwin(nodes []string) string {
	count := func(is func(string) bool) (n int) {
		for _, word := range nodes {
			if is(word) {
				n++
			}
		}
		return n
	}
	forgot := count(func(w string) bool { return w[0] == 'f' })
	known := count(func(w string) bool { return w[0] == 'k' })
	most := func(n int) bool { return 2*n > len(nodes) }
	forgotten := !most(len(nodes) - forgot)
	if count(func(w string) bool { return strings.HasSuffix(w, "!") }) > 0 {
		return "closed"
	}
	lostBy := func(by string) int { return count(func(w string) bool { return strings.HasSuffix(w, "/"+by) }) }
	if n := lostBy("y"); n > 0 {
		if forgotten || most(n) {
			return "closed"
		} else if most(count(func(w string) bool { return w[0] != 'k' || strings.HasSuffix(w, "/y") })) {
			return "undecided"
		}
	}
	// Whose tick can it be? x or X, which is the same owner, or y, or one that no node has shown.
	could := make(map[string]bool)
	for _, by := range []string{"x", "y", "?"} {
		mark := func(w string) bool { return strings.Contains(strings.ToLower(w), ":"+by) }
		shown := count(mark)
		sure := count(func(w string) bool { return w[0] == 'k' && mark(w) })
		states := count(func(w string) bool { return strings.Contains(w, ":"+strings.ToUpper(by)) })
		fate := fmt.Sprint(by != "?" && states == 0)
		if most(shown) {
			return map[string]string{"true": "lost", "false": "closed"}[fate]
		}
		if most(sure+len(nodes)-known) && (shown > 0 || by == "?") {
			could[fate] = true
		}
	}
	switch began := lostBy("y")+lostBy("o") > 0; {
	case len(could) == 0 && began:
		return "lost"
	case len(could) == 0:
		return "missed"
	case forgotten:
		return "forgotten"
	case !could["false"]:
		return "lost"
	}
	return "undecided"
}
