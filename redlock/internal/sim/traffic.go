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

// traffic records the commands for locks that the nodes have executed.
type traffic struct {
	mu       sync.Mutex                         // guards all below
	bids     map[string][]bid                   // by name, oldest first
	commands [vote.MaxNodes][]fakenode.Executed // by node, oldest first
}

// add records a command of a node, if it names an owner token.
func (t *traffic) add(node int, e fakenode.Executed) {
	at := slices.IndexFunc(e.Args, isOwnerToken)
	if at < 0 {
		return
	}
	name, token := e.Args[0], e.Args[at]
	t.mu.Lock()
	defer t.mu.Unlock()
	t.commands[node] = append(t.commands[node], e)
	if e.Script != "acquire" {
		return
	}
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

// commandsOf returns the commands of a node, oldest first.
func (t *traffic) commandsOf(node int) []fakenode.Executed {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clip(t.commands[node])
}

// count returns the number of commands of all nodes.
func (t *traffic) count() (n int) {
	for node := range len(t.commands) {
		n += len(t.commandsOf(node))
	}
	return n
}

// hasAccepted reports whether a command with an owner token has succeeded on a node.
func (t *traffic) hasAccepted(node int, owner string) bool {
	return slices.ContainsFunc(t.commandsOf(node), func(e fakenode.Executed) bool {
		return strings.HasPrefix(e.Reply, "+") && slices.Contains(e.Args, owner)
	})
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
