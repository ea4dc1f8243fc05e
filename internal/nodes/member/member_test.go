package member

import (
	"slices"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// An offlineNode panics at any contact.
type offlineNode struct{ redisnode.Node }

func (offlineNode) CanAbort() bool          { return false }
func (offlineNode) IsTestServer() bool      { return false }
func (offlineNode) Explain(err error) error { return err }

// newOfflineGroup returns a group of n members without nodes, for tests that send nothing.
func newOfflineGroup(n int, settings guard.Settings) *Group {
	return NewGroup(slices.Repeat([]redisnode.Node{offlineNode{}}, n), settings)
}
