package fakenode

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A Node is an in-memory Redis node. It can be used as a redisnode.Node directly or through Links. Its
// methods may be called concurrently.
type Node struct {
	redisnode.Defaults

	name   string
	faults *Faults
	self   *Link

	mu                sync.Mutex // guards all below
	entries           map[string]*entry
	clock             wallClock
	inbox             []*message // arrived, not executed
	working           bool       // a goroutine is executing the inbox
	paused            bool
	busyUntil         time.Time // see Faults.ProcessingTime
	restarts          int       // lets a message detect a restart between its commands
	identity          identity
	config            ServerConfig
	refusals          refusals
	full              bool
	quarantine        quarantine
	restartQuarantine time.Duration
	listeners         map[*listener]struct{}
	hooks             hooks
	scripts           scriptCache
	counts            map[string]int
}

var _ redisnode.Node = (*Node)(nil)

// New returns an empty node without faults. The node's IDs are derived from its name, so the nodes
// of one test need different names.
func New(name string) *Node {
	n := &Node{
		name:      name,
		entries:   make(map[string]*entry),
		listeners: make(map[*listener]struct{}),
		counts:    make(map[string]int),
	}
	n.faults = newFaults(n.reconnectListeners(nil))
	n.identity.renew(name)
	n.self = n.Link()
	return n
}

// Link returns a new connection to the node for one client. The link has its own Faults, and
// closing it does not affect the node or other links.
func (n *Node) Link() *Link {
	l := &Link{node: n, closed: make(chan struct{})}
	l.faults = newFaults(n.reconnectListeners(l))
	return l
}

// Faults returns the faults that affect all clients of the node.
func (n *Node) Faults() *Faults { return n.faults }

// Name returns the name that New was given.
func (n *Node) Name() string { return n.name }

// Exec runs the batch as Link.Exec does.
func (n *Node) Exec(ctx context.Context, batch *redisnode.Batch) error {
	return n.self.Exec(ctx, batch)
}

// Listen opens a subscription as Link.Listen does.
func (n *Node) Listen(onEvent func(redisnode.Event)) redisnode.Listener {
	return n.self.Listen(onEvent)
}

// Close ends the node's direct use as a redisnode.Node. Its data can still be read, and its Links
// still work.
func (n *Node) Close() error { return n.self.Close() }

func (n *Node) String() string { return "fake node " + n.name }
