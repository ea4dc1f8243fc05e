package vote_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// reads makes the Reads of a tick from a text with one word for each node. "-" is a silent node.
// Otherwise the first letter is g (granted) or r (refused), the second k (it knows the time of the
// tick) or u (it does not), and after a colon comes the owner of the mark.
func reads(script string) (all []vote.Read) {
	for word := range strings.FieldsSeq(script) {
		state, owner, _ := strings.Cut(word, ":")
		if state == "-" {
			all = append(all, vote.Read{})
			continue
		}
		all = append(all, vote.Read{Answered: true, Granted: state[0] == 'g',
			Knows: state[1] == 'k', Owner: owner, State: "run"})
	}
	return all
}

func TestDecideTick(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		claim, nodes string
		want         vote.TickVerdict
		owner        string
	}{
		{"nobody knows of a mark", "gk gk gk", vote.TickFree, ""},
		{"a bare majority was read", "gk gk -", vote.TickFree, ""},
		{"too few were read", "gk - -", vote.TickUndecided, ""},
		{"one owner on a majority", "gk:x gk:x gk", vote.TickTaken, "x"},
		{"refusals count for taken", "rk:x rk:x -", vote.TickTaken, "x"},
		{"R2: marks of several owners do not add up", "gk:x gk:y gk", vote.TickFree, ""},
		{"T2: a dead claimer on a minority does not wedge", "gk:x gk gk", vote.TickFree, ""},
		{"a mark, and one node that was not read", "gk:x gk -", vote.TickUndecided, "x"},
		{"R1: a refusal without a mark is not read", "gk rk rk", vote.TickUndecided, ""},
		{"R1: nor is it with another's mark elsewhere", "gk:x gk rk", vote.TickUndecided, "x"},
		{"T1: a memory younger than the tick is not read", "gk gu gu", vote.TickUndecided, ""},
		{"T1: nor does it help to catch up", "gu gu gu", vote.TickUndecided, ""},
		{"T3: marks of an attempt of ours that did not start", "gk:ours gk:ours gk",
			vote.TickFree, ""},
		{"five nodes, two marks, one silent", "gk:x gk:x gk gk -", vote.TickUndecided, "x"},
		{"five nodes, one mark, one silent", "gk:x gk gk gk -", vote.TickFree, ""},
	} {
		got, owner, _ := vote.DecideTick(reads(c.nodes),
			func(owner string) bool { return owner == "ours" })
		if got != c.want || owner != c.owner {
			t.Errorf("%s: %s: got %d by %q, want %d by %q", c.claim, c.nodes, got, owner, c.want,
				c.owner)
		}
	}
}

// TestDecideTickNeverLetsTwoRun tries everything that three nodes can show of a committed tick. The
// verdict must never be TickFree, or the tick would run a second time.
func TestDecideTickNeverLetsTwoRun(t *testing.T) {
	t.Parallel()
	states := []string{"-", "gk", "gu", "rk", "ru"}
	for _, a := range states {
		for _, b := range states {
			for _, c := range states {
				// x is committed on the first two, which show it unless they are silent or forgot.
				show := func(s string) string {
					if s == "gk" || s == "rk" {
						return s + ":x"
					}
					return s
				}
				script := fmt.Sprint(show(a), " ", show(b), " ", c)
				got, _, _ := vote.DecideTick(reads(script), func(string) bool { return false })
				if got == vote.TickFree {
					t.Errorf("%s: free, though x may have run it", script)
				}
			}
		}
	}
}
