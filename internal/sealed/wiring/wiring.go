// Package wiring answers one question: which settings of a redlock.Config can only this module
// make?
//
// Package redlock imports it, so it may import only other packages of internal.
package wiring

import (
	"sync/atomic"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed"
)

// Settings are sealed in a redlock.Config.
type Settings struct {
	// If Clock is set, Nodes replace the nodes that the Config lists.
	Nodes []redisnode.Node
	Clock clock.Clock

	// ReadOnly keeps Client.Nodes from writing, even to a new node. Admit still works.
	ReadOnly bool
}

// On returns a copy of a redlock.Config that uses the given nodes and clock. The clock must not
// be nil. On is generic only because this package cannot import redlock.
func On[C any, P interface {
	*C
	sealed.Owner[Settings]
}](cfg C, nodes []redisnode.Node, clk clock.Clock) C {
	s := sealed.Open(P(&cfg))
	s.Nodes = nodes
	s.Clock = clk
	return cfg
}

// Unguarded counts the calls of redlocktest.DisableRestartGuard that are in effect. While it is
// positive, redlock.New returns clients without the restart guard.
var Unguarded atomic.Int32
