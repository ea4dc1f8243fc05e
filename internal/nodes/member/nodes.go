package member

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Len returns the number of configured nodes.
func (g *Group) Len() int { return len(g.members) }

// Quorum returns the size of a majority of the configured nodes.
func (g *Group) Quorum() int { return vote.Majority(len(g.members)) }

// All returns the set of all configured nodes.
func (g *Group) All() vote.Set { return 1<<len(g.members) - 1 }

// Joining returns the nodes that count towards the size of a majority, but are never contacted.
func (g *Group) Joining() vote.Set { return g.settings.Joining }

// Node returns node i.
func (g *Group) Node(i int) redisnode.Node { return g.members[i].node }

// Name returns the name of node i.
func (g *Group) Name(i int) string { return g.members[i].node.Name() }

// Settings returns the group's settings, which the caller must not change.
func (g *Group) Settings() *guard.Settings { return &g.settings }

// Limits returns how long each step waits.
func (g *Group) Limits() timing.Limits { return g.limits }

// Commands returns the builder of the commands for these nodes.
func (g *Group) Commands() *command.Builder { return g.commands }

// Offset is [guard.Group.Offset].
func (g *Group) Offset() (offset time.Duration, known bool) { return g.guards.Offset() }

// OnlyTestServers reports whether all nodes are known to be test servers. The client then does
// no background work, because a test may close the servers at any time.
func (g *Group) OnlyTestServers() bool {
	for _, m := range g.members {
		if !m.node.IsTestServer() {
			return false
		}
	}
	return true
}

// AwaitQuorum blocks until a majority of the nodes is reachable again, checking at the given
// interval. It returns false if ctx ends or done is closed first.
func (g *Group) AwaitQuorum(
	ctx context.Context, interval time.Duration, done <-chan struct{},
) bool {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return false
		case <-done:
			return false
		}
		if g.Healthy().Len() >= g.Quorum() {
			return true
		}
	}
}

// Healthy returns the nodes that are not known to be failing.
func (g *Group) Healthy() (nodes vote.Set) {
	for i := range g.members {
		if !g.IsFailing(i) {
			nodes |= 1 << i
		}
	}
	return nodes
}

// Counters count events, so that tests can check what they have covered.
type Counters struct {
	Splits, Yields, Repairs, Raises, Late, Resends atomic.Int64
}

// Counters returns the group's live counters.
func (g *Group) Counters() *Counters { return &g.counters }
