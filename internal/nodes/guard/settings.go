package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Settings configure a client's use of its nodes. Package redlock validates them and fills in the
// defaults. Each callback may be nil.
type Settings struct {
	Limits      timing.Limits // how long each step waits
	MaxTTL      time.Duration // the longest TTL that a lock may have
	DriftFactor float64       // how fast clocks may drift or be corrected
	Prefix      string        // of all keys
	Clock       clock.Clock

	// Guard enables the restart guard: a node that lost its data does not vote for MaxTTL.
	Guard bool

	// TrustReplicas lets a node vote however many of its Redis replicas are connected.
	TrustReplicas bool

	// TrustAOF lets a server that syncs each write to disk vote at once after a restart.
	TrustAOF bool

	// ReadOnly keeps the handshake from writing to a node. Inspecting a restarted node then does
	// not start its quarantine.
	ReadOnly bool

	// Joining holds nodes that are never contacted, so every request to them fails. They are still
	// included in the number of nodes, of which a lock needs a majority. So more than half of all
	// nodes must not be joining.
	Joining vote.Set

	// OnLocalClockStep is called when this machine's clocks were paused for d, as when the machine
	// is suspended.
	OnLocalClockStep func(d time.Duration)

	// Warn is called with a warning about a node, once for each text.
	Warn func(node int, text string)

	// OnHandshake is called after the first handshake with a node, and the argument first is then
	// true. It is called again when the node is in a new quarantine, but not before the end of the
	// quarantine that the previous call has reported. The argument left is the time until the node
	// votes.
	OnHandshake func(node int, left time.Duration, first bool)

	// OnReplicaCount is called when a node first has a Redis replica, and when a node votes again
	// with fewer Redis replicas than it had. The arguments before and now are the old and the new
	// recorded number of Redis replicas.
	OnReplicaCount func(node, before, now int)

	// OnMissingReplicas is called instead of Warn, about once a minute, while a node does not vote
	// because too many of its Redis replicas are missing. The argument left is the time until the
	// node votes, or 0 if the node will not resume by itself.
	OnMissingReplicas func(node int, left time.Duration, err error)

	// OnHealthChange is called when a node starts to fail, and with a nil error when it recovers.
	OnHealthChange func(node int, err error)

	// OnRefusal receives the outcome of each check of a node. If the node is up but refuses
	// requests, OnRefusal gets that error, and Warn is not called. If the check passes, err is nil.
	OnRefusal func(node int, err error)
}
