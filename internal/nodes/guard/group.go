package guard

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// An env is what all components of a group share. Its fields never change.
type env struct {
	settings Settings
	config   dataset.Config // the settings that the rules depend on
	commands *command.Builder
	nodeKey  string          // of the restart guard's record
	stopped  <-chan struct{} // ends background work
}

func (e *env) now() clock.Reading { return e.settings.Clock.Now() }

// A Group has the guards of a client's nodes. It compares the nodes to find out which of them lead
// to the same server, and whose clock was stepped. It is safe for concurrent use.
type Group struct {
	*env
	guards  []*Guard
	servers serverOwners
	clocks  clockWatch
}

// NewGroup returns the guards of the nodes. It does not connect to them.
//
// The group calls sampleClock after a clock step, unless the channel stopped is closed. sampleClock
// must pass a request for the node's time through the node's guard, and wait for the outcome.
func NewGroup(
	nodes []redisnode.Node, settings Settings, commands *command.Builder, stopped <-chan struct{},
	sampleClock func(node int),
) *Group {
	g := &Group{servers: serverOwners{nodes: nodes},
		env: &env{settings: settings, commands: commands,
			nodeKey: commands.Keys.Node(), stopped: stopped}}
	g.config = dataset.Config{Guard: settings.Guard, TrustReplicas: settings.TrustReplicas,
		TrustAOF: settings.TrustAOF, ReadOnly: settings.ReadOnly, Prefix: settings.Prefix,
		MaxTTL: settings.MaxTTL, LargestMaxTTL: commands.LargestMaxTTL}
	for i, node := range nodes {
		g.guards = append(g.guards, newGuard(g, node, i))
	}
	g.clocks = clockWatch{env: g.env, guards: g.guards, sample: sampleClock,
		busy: make(chan struct{}, 1)}
	return g
}

// Guard returns the guard of a node.
func (g *Group) Guard(node int) *Guard { return g.guards[node] }

// Offset returns how far the local wall clock is behind the median of the nodes' clocks. The quorum
// clock is the wall clock plus this offset. The offset is unknown until a majority of the nodes has
// answered once.
func (g *Group) Offset() (offset time.Duration, known bool) {
	now := g.now()
	var offsets []time.Duration
	for _, guard := range g.guards {
		if offset, known := guard.clock.offset(now); known {
			offsets = append(offsets, offset)
		}
	}
	if len(offsets) < vote.Majority(len(g.guards)) {
		return 0, false
	}
	slices.Sort(offsets)
	return offsets[len(offsets)/2], true
}
