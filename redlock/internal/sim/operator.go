package sim

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// An operator knows when a node may be admitted: once every lock that the node can have lost has
// ended, or has been renewed without it. It is safe for concurrent use.
type operator struct {
	maxTTL time.Duration

	mu        sync.Mutex // guards all below
	lostAt    map[*fakenode.Node]time.Time
	admitting *fakenode.Node
	interrupt context.CancelFunc // of that admission
}

func newOperator(maxTTL time.Duration) *operator {
	return &operator{maxTTL: maxTTL, lostAt: make(map[*fakenode.Node]time.Time)}
}

// expectLoss must precede each restart and flush. It interrupts an admission of that node, which
// would otherwise vouch for the new dataset. Requests in flight still arrive.
func (o *operator) expectLoss(n *fakenode.Node) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lostAt[n] = time.Now()
	if o.admitting == n {
		o.interrupt()
	}
}

// begin records an admission, and reports whether it is allowed.
func (o *operator) begin(n *fakenode.Node, interrupt context.CancelFunc) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.admitting = n
	o.interrupt = interrupt
	return time.Since(o.lostAt[n]) > o.maxTTL
}

// admitNodes admits random nodes through random clients, until the actors have ended.
func (cl *cluster) admitNodes() {
	r := cl.rand(operatorStream)
	for cl.pause(upTo(r, 2*cl.TTL)) {
		cl.admit(pick(r, cl.clients...), pick(r, cl.nodes...))
	}
}

// admit admits a node, if that is allowed.
func (cl *cluster) admit(c *client, n *fakenode.Node) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if allowed := cl.operator.begin(n, cancel); !allowed {
		return
	}
	err := c.Admit(ctx, n.Name())
	if err == nil {
		cl.counts.Admits.Add(1)
	}
	cl.checker.record(c.name, "admit "+n.Name(), err)
	cl.checker.Check()
}

// beforeLoss is called just before a node loses data.
func (cl *cluster) beforeLoss(n *fakenode.Node) {
	cl.counts.DataLosses.Add(1)
	cl.operator.expectLoss(n)
}

// restart restarts a node with all its data. Like the clients, the operator cannot know that.
func (cl *cluster) restart(n *fakenode.Node) {
	cl.operator.expectLoss(n)
	n.Restart()
}
