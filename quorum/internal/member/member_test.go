package member

import (
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/internal/guard"
)

// newOfflineGroup returns a group of n members without nodes, for tests that send nothing.
func newOfflineGroup(n int, settings guard.Settings) *Group {
	return NewGroup(make([]redisnode.Node, n), settings, command.NewBuilder("", settings.MaxTTL), nil)
}
