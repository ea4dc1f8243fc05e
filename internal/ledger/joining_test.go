package ledger_test

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

func TestStaysUndecided(t *testing.T) {
	t.Parallel()
	read := ledger.LateRead{Read: vote.Read{Answered: true, Granted: true, Knows: true}}
	young := ledger.LateRead{Read: vote.Read{Answered: true, Granted: true}, Forgot: true}
	var silent ledger.LateRead
	for name, test := range map[string]struct {
		reads   []ledger.LateRead
		joining vote.Set
		want    bool
	}{
		"a node is joining":             {[]ledger.LateRead{read, read, silent}, 0b100, true},
		"a node has joined":             {[]ledger.LateRead{read, read, young}, 0, true},
		"a node may still answer":       {[]ledger.LateRead{read, read, silent}, 0, false},
		"the tick may become forgotten": {[]ledger.LateRead{read, young, silent}, 0b100, false},
	} {
		if got := ledger.StaysUndecided(test.reads, test.joining); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
