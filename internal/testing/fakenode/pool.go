package fakenode

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A Pool is a client whose connections can lead to different servers, as after a failover.
type Pool struct {
	redisnode.Defaults

	name  string
	route atomic.Pointer[func() *Node]
}

// NewPool returns a pool whose connections all lead to n.
func NewPool(n *Node) *Pool {
	p := &Pool{name: n.Name()}
	p.PointTo(n)
	return p
}

// PointTo sends all further messages to n.
func (p *Pool) PointTo(n *Node) { p.Route(func() *Node { return n }) }

// Route lets choose pick the server for each further message. It may be called concurrently.
func (p *Pool) Route(choose func() *Node) { p.route.Store(&choose) }

func (p *Pool) next() *Node { return (*p.route.Load())() }

// Name returns the name of the first server.
func (p *Pool) Name() string { return p.name }

// Exec sends a batch to one of the servers.
func (p *Pool) Exec(ctx context.Context, b *redisnode.Batch) error { return p.next().Exec(ctx, b) }

// Describe describes one of the servers.
func (p *Pool) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	return p.next().Describe(ctx)
}

// Listen subscribes on one of the servers, and stays there.
func (p *Pool) Listen(heard func(redisnode.Event)) redisnode.Listener {
	return p.next().Listen(heard)
}

// Fresh returns false, like an application's own client.
func (p *Pool) Fresh() bool { return false }

// Close does nothing.
func (p *Pool) Close() error { return nil }

// FailOver promotes a Redis replica of n, and returns it. n keeps running as a primary, alone.
func (n *Node) FailOver() *Node {
	promoted := New("replica-of-" + n.name)
	promoted.StepClock(n.Now().Sub(promoted.Now()) + time.Microsecond) // no two clocks are equal
	promoted.Demote(n)
	promoted.Promote()
	n.ShowReplicas(0, 0)
	return promoted
}
