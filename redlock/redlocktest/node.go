package redlocktest

import (
	"strconv"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// A Node is one node of a Quorum. Its methods may be called concurrently and at any time. They
// affect the messages that are sent afterwards.
type Node struct {
	quorum *Quorum
	fake   *fakenode.Node

	mu      sync.Mutex // guards the fields below
	fresh   bool       // never restarted, and never joining
	stopped bool
	awaited bool // a client was created while the node was stopped, and so has seen no break
}

// Name returns the address that errors and Observers show, such as "node-0:6379".
func (n *Node) Name() string { return n.fake.Name() }

// Stop kills the node. It refuses connections from now on, and messages in flight are lost.
func (n *Node) Stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stopped = true
	n.fake.Faults().Down(true)
}

// Start restarts a stopped node with the keys that have not expired. Their locks can be renewed
// during its quarantine.
func (n *Node) Start() { n.start(n.fake.Restart) }

// StartEmpty restarts a stopped node without its data.
func (n *Node) StartEmpty() { n.start(n.fake.RestartEmpty) }

func (n *Node) hasAddr(addr string) bool { return redisaddr.Same(addr, n.Name()) }

// endFresh leaves the node to the clients' restart guard from now on.
func (n *Node) endFresh() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fresh = false
}

func (n *Node) start(process func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fresh = false
	n.stopped = false
	n.fake.Faults().Down(true) // restarting a running node breaks its connections
	process()
	n.fake.Faults().Down(false)
	if n.awaited {
		n.awaited = false
		n.fake.BreakListeners()
	}
}

// introduce makes a new client start the node's quarantine as soon as it can, if no other client
// has. A client checks a real server when it connects, but an in-memory node only after a break.
func (n *Node) introduce(link *fakenode.Link, prefix string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.stopped:
		n.awaited = true
	case n.fake.Hash(prefix + keyspace.Node)["id"] != n.fake.ReplicationID():
		link.BreakListeners()
	}
}

// Delay sets the node's round-trip time to d, half for the request and half for the reply. A d of
// zero or less removes the delay.
func (n *Node) Delay(d time.Duration) {
	n.fake.Faults().DelayRequests(fakenode.Fixed(d / 2))
	n.fake.Faults().DelayReplies(fakenode.Fixed(d - d/2))
}

// Cut partitions the node from the given clients, or from all clients if none is given. Requests
// and replies vanish. To the others, a client that is cut off from all nodes has crashed.
func (n *Node) Cut(clients ...*redlock.Client) { n.partition(linkCut, clients) }

// Heal ends a Cut for the given clients, or every Cut of this node if none is given.
func (n *Node) Heal(clients ...*redlock.Client) {
	if len(clients) == 0 {
		for _, p := range n.quorum.processes() {
			p.partition(n, linkHealed)
		}
	}
	n.partition(linkHealed, clients)
}

// The values of the argument cut.
const linkCut, linkHealed = true, false

func (n *Node) partition(cut bool, clients []*redlock.Client) {
	if len(clients) == 0 {
		n.fake.Faults().Partition(cut)
	}
	for _, c := range clients {
		if p := n.quorum.process(c); p != nil {
			p.partition(n, cut)
		}
	}
}

// LoseReplies drops the node's next replies, to any client. The node still executes the requests. A
// count of zero or less stops the dropping.
func (n *Node) LoseReplies(next int) { n.fake.Faults().LoseReplies(fakenode.Next(next)) }

func (n *Node) String() string { return n.Name() }

// freshNodeAge is the age that a fresh node's dataset claims to have. It exceeds every MaxTTL.
const freshNodeAge = 60 * 24 * time.Hour

// admit lets a fresh node vote immediately for clients with the given prefix, by backdating its
// restart-guard record. A restarted node is left to the clients' restart guard.
func (n *Node) admit(prefix string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := prefix + keyspace.Node
	if !n.fresh || n.fake.Hash(key) != nil {
		return
	}
	since := strconv.FormatInt(n.fake.Now().Add(-freshNodeAge).UnixMicro(), 10)
	n.fake.SetHash(key, map[string]string{
		"id": n.fake.ReplicationID(), "since": since, "from": since, "max": "0", "floor": since,
	}, 0)
}
