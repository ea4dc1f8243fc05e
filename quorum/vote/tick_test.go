package vote_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// reads builds the Reads of a tick from a text with one word per node. "-" is a node that did not
// answer. Otherwise the first letter is g (granted) or r (refused), and the second is k (has data
// for the time of the tick) or u (does not). The owner of the tick record follows a colon.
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
		name, nodes string
		want        vote.TickVerdict
		owner       string
	}{
		{"no node has a record", "gk gk gk", vote.TickFree, ""},
		{"a bare majority was read", "gk gk -", vote.TickFree, ""},
		{"too few were read", "gk - -", vote.TickUndecided, ""},
		{"one owner on a majority", "gk:x gk:x gk", vote.TickTaken, "x"},
		{"records count even on nodes that refused", "rk:x rk:x -", vote.TickTaken, "x"},
		{"records of different owners do not add up", "gk:x gk:y gk", vote.TickFree, ""},
		{"a dead replica's minority does not block the tick", "gk:x gk gk", vote.TickFree, ""},
		{"a record, and one node that was not read", "gk:x gk -", vote.TickUndecided, "x"},
		{"a node that refused does not count as read", "gk rk rk", vote.TickUndecided, ""},
		{"a refusal, and a record on another node", "gk:x gk rk", vote.TickUndecided, "x"},
		{"a dataset newer than the tick does not count as read", "gk gu gu", vote.TickUndecided, ""},
		{"all datasets are newer than the tick", "gu gu gu", vote.TickUndecided, ""},
		{"our own records of an attempt that did not start", "gk:ours gk:ours gk",
			vote.TickFree, ""},
		{"five nodes, two records, one down", "gk:x gk:x gk gk -", vote.TickUndecided, "x"},
		{"five nodes, one record, one down", "gk:x gk gk gk -", vote.TickFree, ""},
	} {
		got, owner, _ := vote.DecideTick(reads(c.nodes),
			func(owner string) bool { return owner == "ours" })
		if got != c.want || owner != c.owner {
			t.Errorf("%s: %s: got %d by %q, want %d by %q", c.name, c.nodes, got, owner, c.want,
				c.owner)
		}
	}
}

// The test tries every way in which three nodes can report a committed tick. The verdict must never
// be TickFree, or the tick would run twice.
func TestCommittedTickIsNeverFree(t *testing.T) {
	t.Parallel()
	states := []string{"-", "gk", "gu", "rk", "ru"}
	for _, a := range states {
		for _, b := range states {
			for _, c := range states {
				// x committed on the first two nodes. They show it unless they are down or lost
				// their data.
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
