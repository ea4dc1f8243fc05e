package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/timing"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Settings configure a client's use of its nodes. Package redlock validates them and fills in the
// defaults. Each callback may be nil.
type Settings struct {
	NodeTimeout time.Duration // how long one node may take to answer, but see MaxNodeTimeout
	MaxTTL      time.Duration // the longest TTL that a lock may have
	DriftFactor float64       // how fast clocks may drift or be corrected
	Prefix      string        // of all keys
	Clock       clock.Clock

	// MaxNodeTimeout is how long one node may take to answer, if it is larger than NodeTimeout.
	// NodeTimeout then has only one use: after a majority has answered, it is the shortest time
	// that a call waits for the other nodes.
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
	// The other nodes must be a majority. Every request to a joining node fails.
	Joining vote.Set

	// OnLocalClockStep is called when this machine's clocks were paused for d, as when the machine
	// is suspended.
	OnLocalClockStep func(d time.Duration)

	// Warn is called with a warning about a node, once for each text.
	Warn func(node int, text string)

	// OnHandshake is called after the first handshake with a node, with the argument first set. It
	// is called again when the node is in a new quarantine, but not before the last reported
	// quarantine was due to end. The argument left is the time until the node votes.
	OnHandshake func(node int, left time.Duration, first bool)

	// OnReplicaCount is called with a node's recorded number of Redis replicas. It is called when
	// the node first has a Redis replica, and when the node votes again with fewer than before.
	OnReplicaCount func(node, before, now int)

	// OnMissingReplicas is called instead of Warn, about once a minute, while a node lacks too many
	// Redis replicas to vote. The argument left is the time until the node votes, or 0 if the node
	// will not resume by itself.
	OnMissingReplicas func(node int, left time.Duration, err error)

	// OnHealthChange is called when a node starts to fail, and with a nil error when it recovers.
	OnHealthChange func(node int, err error)

	//lint:ignore U1000 sealed.Open uses it through a promoted method
	sealedCallbacks
}

// sealedCallbacks is embedded in Settings. The alias keeps the field unexported.
type sealedCallbacks = sealed.Box[callbacks]

// callbacks are the settings that only this module can use.
type callbacks struct {
	// OnRefusal is called instead of Warn each time that a check finds that a node is up but
	// refuses requests. It is also called, with a nil error, for each check that passes.
	OnRefusal func(node int, err error)
}

// LimitsOf converts the timeouts of s to a timing.Limits. No other code reads the two fields.
//
// Settings.NodeTimeout has two meanings, but keeps its released name. It is the MinorityWait, and
// it is also the RequestTimeout unless MaxNodeTimeout is larger. Elsewhere, "NodeTimeout" means
// redlock.Config.NodeTimeout, which is the RequestTimeout.
func LimitsOf(s Settings) timing.Limits {
	return timing.Limits{
		RequestTimeout: max(s.NodeTimeout, s.MaxNodeTimeout),
		MinorityWait:   s.NodeTimeout,
	}
}
