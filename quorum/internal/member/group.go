package member

import (
	"context"
	"errors"
	"math/bits"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Settings configure a client's use of its nodes. Package redlock validates them and fills in the
// defaults. Each callback may be nil.
type Settings struct {
	NodeTimeout time.Duration // how long one node may take to answer
	MaxTTL      time.Duration // the longest TTL that a lock may have
	DriftFactor float64       // how fast clocks may drift or be corrected
	Prefix      string        // of all keys
	Clock       clock.Clock

	// MaxNodeTimeout, if it is above NodeTimeout, replaces that timeout for distant nodes.
	MaxNodeTimeout time.Duration

	// Guard enables the restart guard: a node that lost its data does not vote for MaxTTL.
	Guard bool

	// TrustReplicas lets a node vote however many of its Redis replicas are connected.
	TrustReplicas bool

	// TrustAOF lets a server that syncs each write to disk vote at once after a restart.
	TrustAOF bool

	// ReadOnly keeps the handshake from writing to a node. Inspecting a restarted node then does
	// not start its quarantine.
	ReadOnly bool

	// Joining holds the nodes that count towards the size of a majority, but are never contacted.
	// The other nodes must be a majority. Every request to a joining node fails with ErrJoining.
	Joining vote.Set

	// OnLocalClockStep is called when this machine's clocks were paused for d, as when the machine
	// is suspended.
	OnLocalClockStep func(d time.Duration)

	// Warn is called with a warning about a node, once for each text.
	Warn func(node int, text string)

	// OnHandshake is called after the first handshake with a node, and again whenever the node
	// enters a new quarantine. left is the time until the node votes.
	OnHandshake func(node int, left time.Duration, first bool)

	// OnHealthChange is called when a node starts to fail, and with a nil error when it recovers.
	OnHealthChange func(node int, err error)
}

// An env is what all components of a group share. Its fields never change.
type env struct {
	settings  Settings
	commands  *command.Builder
	nodeKey   string          // of the restart guard's record
	created   time.Time       // timestamps count from here
	stopped   <-chan struct{} // ends background work
	connected bool            // see HasConnections
	timed     []timedNode     // see Timeout
}

func (e *env) now() clock.Reading { return e.settings.Clock.Now() }

// Timestamp converts t to the form in which requests store their deadlines: the time since the
// group was created. A timestamp takes a third of the memory of a time.Time, which matters because
// a lock and its unlock make ten requests to five nodes. t must have a monotonic reading.
func (e *env) Timestamp(t time.Time) time.Duration { return t.Sub(e.created) }

// timeOf is the inverse of Timestamp.
func (e *env) timeOf(timestamp time.Duration) time.Time { return e.created.Add(timestamp) }

// HasConnections reports whether the nodes are reached over connections, so that a timeout may be
// the fault of a connection and not of the node. The in-memory nodes of tests have no connections.
func (e *env) HasConnections() bool { return e.connected }

// A Group is a client's view of a fixed set of nodes. Its methods may be called concurrently.
type Group struct {
	*env
	members []*member

	preferred preferred
	workers   *workers
	servers   serverOwners
	clocks    clockWatch
	hints     *hints
}

// NewGroup returns a group of independent nodes. It does not connect to them. Idle workers and the
// clock watch end when stopped is closed, but requests are sent until Close.
func NewGroup(
	nodes []redisnode.Node, settings Settings, commands *command.Builder, stopped <-chan struct{},
) *Group {
	g := &Group{workers: newWorkers(len(nodes), stopped), env: &env{settings: settings,
		commands: commands, nodeKey: commands.Keys.Node(), created: time.Now(), stopped: stopped}}
	if first := bits.TrailingZeros64(uint64(^settings.Joining)); first < len(nodes) {
		_, g.connected = nodes[first].(interface{ Connecting() error })
	}
	g.hints = &hints{channel: commands.Keys.ControlChannel(), watchers: make(map[*func()]bool)}
	for i, node := range nodes {
		g.members = append(g.members, newMember(g, node, i))
		if timed, ok := node.(timedNode); ok {
			g.timed = append(g.timed, timed)
		}
	}
	g.preferred.members = g.members
	g.preferred.choose(len(nodes), g.quorum(), settings.Joining)
	g.servers.nodes = nodes
	g.clocks = clockWatch{env: g.env, members: g.members, busy: make(chan struct{}, 1)}
	return g
}

func (g *Group) quorum() int { return vote.Majority(len(g.members)) }

// IsFailing reports whether requests to the node currently fail without being sent.
func (g *Group) IsFailing(node int) bool { return g.members[node].breaker.isOpen() }

// Close sends the requests that are still queued, and closes the nodes' connections. It blocks
// until that is done or ctx ends.
func (g *Group) Close(ctx context.Context) error {
	g.workers.dismiss()
	for _, m := range g.members {
		select {
		case <-m.sender.drain():
		case <-ctx.Done():
		}
	}
	g.hints.close()
	for _, m := range g.members {
		m.close()
	}
	var errs []error
	for _, m := range g.members {
		errs = append(errs, m.node.Close())
	}
	for _, m := range g.members {
		select {
		case <-m.idle:
		case <-ctx.Done():
		}
	}
	return errors.Join(errs...)
}
