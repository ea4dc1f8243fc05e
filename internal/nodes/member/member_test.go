package member

import (
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// newOfflineGroup returns a group of n members without nodes, for tests that send nothing.
func newOfflineGroup(n int, settings guard.Settings) *Group {
	return NewGroup(make([]redisnode.Node, n), settings)
}
