package fakenode

import (
	"context"
	"sync/atomic"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// An Address is a link that a client treats as a real server behind a plain address. The client's
// health checks keep virtual time running, so close the client before its bubble ends.
type Address struct {
	*Link
	target atomic.Pointer[Node]
}

var _ redisnode.Redialer = (*Address)(nil)

// Address returns an address that leads to n.
func (n *Node) Address() *Address {
	a := &Address{Link: n.Link()}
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

// ShowSilentReplicas makes INFO list further replicas, which have stopped responding.
func (n *Node) ShowSilentReplicas(count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.identity.silent = count
}
