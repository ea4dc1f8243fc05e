package fakenode

import (
	"context"
	"sync/atomic"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// An Address is a link that a client treats as a real server behind a plain address. The client's
// health checks keep virtual time running, so close the client before its bubble ends.
type Address struct {
	*Link
	target  atomic.Pointer[Node] // where a new connection leads
	current atomic.Pointer[Link] // carries the requests; subscriptions stay on the first link
}

var _ redisnode.Redialer = (*Address)(nil)

// Address returns an address that leads to n.
func (n *Node) Address() *Address {
	a := &Address{Link: n.Link()}
	a.current.Store(a.Link)
	a.MoveTo(n)
	return a
}

// MoveTo lets new connections lead to another server, as DNS does. The link stays where it is.
func (a *Address) MoveTo(n *Node) { a.target.Store(n) }

// Connecting returns nil, because a link needs no time to connect.
func (a *Address) Connecting() error { return nil }

// HasPlainAddress returns true.
func (a *Address) HasPlainAddress() bool { return true }

// Redial calls use with a new link to where the address leads.
func (a *Address) Redial(
	ctx context.Context, use func(context.Context, redisnode.Node) error,
) error {
	link := a.target.Load().Link()
	defer link.Close()
	return use(ctx, link)
}

// Leave connects to the address again, if requests go to the server with this replication ID.
func (a *Address) Leave(_ context.Context, identity string) {
	n := a.current.Load().node
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.identity.replid == identity {
		a.Reconnect()
	}
}

// Reconnect sends further requests to where the address leads. The link keeps its faults.
func (a *Address) Reconnect() {
	a.current.Store(&Link{node: a.target.Load(), faults: a.faults, closed: a.closed})
}

// Exec sends a batch to the connected server.
func (a *Address) Exec(ctx context.Context, batch *redisnode.Batch) error {
	return a.current.Load().Exec(ctx, batch)
}

// Describe describes the connected server.
func (a *Address) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	return a.current.Load().Describe(ctx)
}

// ShowSilentReplicas makes INFO list further replicas, which have stopped responding.
func (n *Node) ShowSilentReplicas(count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.identity.silent = count
}
