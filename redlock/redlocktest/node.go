package redlocktest

import (
	"strconv"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// A Node is one node of a Quorum. Its methods may be called concurrently and at any time. They
// affect messages that are sent afterwards.
type Node struct {
	quorum *Quorum
	fake   *fakenode.Node

	mu    sync.Mutex // guards fresh
	fresh bool       // never started again
}

// Name is the address that errors and Observers show: "node-0:6379".
func (n *Node) Name() string { return n.fake.Name() }

// Stop kills the node: connections are refused from now on, and messages that are on their way are
// lost.
func (n *Node) Stop() { n.fake.Faults().Down(true) }

// Start starts a stopped node again, with the keys that have not expired meanwhile. Like a real
// node it cannot prove that it forgot nothing, so it gives no vote for MaxTTL, unless
// Config.DisableRestartGuard is set. Locks that it holds can be renewed at once.
func (n *Node) Start() { n.start(n.fake.Restart) }

// StartEmpty starts a stopped node again, without its memory. It gives no vote for MaxTTL, so that
// by then every lock it forgot has ended.
func (n *Node) StartEmpty() { n.start(n.fake.Forget) }

func (n *Node) start(process func()) {
	n.mu.Lock()
	n.fresh = false
	n.mu.Unlock()
	n.fake.Faults().Down(true) // a restart of a node that runs breaks its connections
	process()
	n.fake.Faults().Down(false)
}

// Delay makes every answer of the node take d from now on, half of it on the way there and half on
// the way back. With zero or less answers are instant again.
func (n *Node) Delay(d time.Duration) {
	n.fake.Faults().DelayRequests(fakenode.Fixed(d / 2))
	n.fake.Faults().DelayReplies(fakenode.Fixed(d - d/2))
}

// Cut cuts the node off from these clients, or from all if none is named. Messages and answers
// vanish, as in a network that drops packets.
func (n *Node) Cut(clients ...*redlock.Client) { n.part(true, clients) }

// Heal ends a Cut for these clients, or every cut of this node if none is named.
func (n *Node) Heal(clients ...*redlock.Client) {
	if len(clients) == 0 {
		for _, p := range n.quorum.processes() {
			p.part(n, false)
		}
	}
	n.part(false, clients)
}

func (n *Node) part(parted bool, clients []*redlock.Client) {
	if len(clients) == 0 {
		n.fake.Faults().Partition(parted)
	}
	for _, c := range clients {
		if p := n.quorum.process(c); p != nil {
			p.part(n, parted)
		}
	}
}

// LoseReplies loses the next replies of the node, to any client. The node does what it was asked
// all the same. Zero or less loses no more.
func (n *Node) LoseReplies(next int) { n.fake.Faults().LoseReplies(fakenode.Next(next)) }

func (n *Node) String() string { return n.Name() }

// longAgo is how old the memory of a fresh node is: older than any MaxTTL.
const longAgo = 60 * 24 * time.Hour

// admit makes a fresh node vote at once for clients with that prefix: its record of its own memory
// says that it is old. A node that was started again is left to what the clients do about it.
func (n *Node) admit(prefix string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := prefix + "ql:node"
	if !n.fresh || n.fake.Hash(key) != nil {
		return
	}
	since := strconv.FormatInt(n.fake.Now().Add(-longAgo).UnixMicro(), 10)
	n.fake.SetHash(key, map[string]string{
		"id": n.fake.Identity(), "since": since, "from": since, "max": "0", "floor": since,
	}, 0)
}
