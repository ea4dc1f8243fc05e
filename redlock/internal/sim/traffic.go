package sim

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A bid holds the nodes' replies to the acquires of one owner token.
type bid struct {
	token   string
	began   time.Time // when the first node executed it
	granted vote.Set
	refused vote.Set // before any grant of that node
}

// traffic records the acquires that the nodes have executed. Excuses take their evidence from it.
type traffic struct {
	mu   sync.Mutex       // guards bids
	bids map[string][]bid // by name, oldest first
}

// add records a command of a node, if it is an acquire.
func (t *traffic) add(node int, e fakenode.Executed) {
	at := slices.IndexFunc(e.Args, isOwnerToken)
	if e.Script != "acquire" || at < 0 {
		return
	}
	name, token := e.Args[0], e.Args[at]
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bids == nil {
		t.bids = make(map[string][]bid)
	}
	i := slices.IndexFunc(t.bids[name], func(b bid) bool { return b.token == token })
	if i < 0 {
		i = len(t.bids[name])
		t.bids[name] = append(t.bids[name], bid{token: token, began: time.Now()})
	}
	b := &t.bids[name][i]
	if strings.HasPrefix(e.Reply, "+") {
		b.granted |= 1 << node
	} else if !b.granted.Has(node) {
		b.refused |= 1 << node
	}
}

// bidsFor returns the bids for a name, oldest first.
func (t *traffic) bidsFor(name string) []bid {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.bids[name])
}

// hasGrantedCopy reports whether a node has refused a request for a name, and granted its copy.
func (t *traffic) hasGrantedCopy(name string) bool {
	return slices.ContainsFunc(t.bidsFor(name), func(b bid) bool { return b.granted&b.refused != 0 })
}

// lastBid returns a client's newest bid for a name, or the zero bid.
func (t *traffic) lastBid(name, clientName string) bid {
	for _, b := range slices.Backward(t.bidsFor(name)) {
		if vote.Identity(b.token) == clientName {
			return b
		}
	}
	return bid{}
}
