package member

import (
	"context"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Identify runs the first handshake with the given nodes, which shows whether they are miniredis.
// It blocks for at most NodeTimeout. A failure is left to the health check.
func (g *Group) Identify(nodes vote.Set) {
	askEach(context.Background(), g, nodes, func(m *member, ctx context.Context) error {
		_, err := m.guard.fullHandshake(ctx, modeNormal)
		return err
	})
}

// isMiniredis reports whether the node is known to be miniredis. Such a node gets no health checks
// and no circuit breaker. Tests close their server but not the client, and expect the first call
// after a restart to work.
func (m *member) isMiniredis() bool { return redisnode.IsMiniredis(m.node) }
