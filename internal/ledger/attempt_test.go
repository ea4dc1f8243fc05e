package ledger_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/ledger"
)

// attemptReads is like lateReads, for marks with the state try. At the end of a word "+2y" stands for
// attempt 2 by y.
func attemptReads(text string) (all []ledger.LateRead) {
	for word := range strings.FieldsSeq(text) {
		word, again, _ := strings.Cut(word, "+")
		r := lateReads(word)[0]
		r.State = strings.Replace(r.State, "once", "try", 1)
		if again != "" {
			r.Attempt, r.Again = int(again[0]-'0'), again[1:]
		}
		all = append(all, r)
	}
	return all
}

func TestDecideAttempt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ claim, nodes, want string }{ // the first node is the last digit
		{"the first runner has gone", "k:x k:x k", "2 on 111 true"},
		{"it may never have begun", "k:x k -", "2 on 011 false"},
		{"one node is enough for a number", "k:x+2y k:x+3z k:x", "4 on 111 true"},
		{"our own that did not begin", "k:x+3o k:x+3o k:x", "3 on 111 true"},
		{"a second attempt without a first", "k:x+2y k+2y k", "3 on 111 false"},
		{"a node that forgot gets no commit", "k:x k:x f", "2 on 011 true"},
		{"a silent node may remember", "k:x f:x -", "2 on 001 true"},
		{"most may have forgotten an end", "k:x f:x f:x", "0 on 000 false"},
		{"it began to be told as lost", "k:x/y k:x k:x", "0 on 000 false"},
	} {
		reads := attemptReads(c.nodes)
		if got := ledger.DecideLate(reads, isOurs); got != ledger.LateLost {
			t.Errorf("%s: %s: got %s, want lost", c.claim, c.nodes, lateVerdicts[got])
		}
		next := ledger.DecideAttempt(reads, isOurs)
		if got := fmt.Sprintf("%d on %03b %t", next.Number, next.Nodes, next.Taken); got != c.want {
			t.Errorf("%s: %s: got %s, want %s", c.claim, c.nodes, got, c.want)
		}
	}
}
