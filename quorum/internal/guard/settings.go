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

	// MaxNodeTimeout, if it is above NodeTimeout, replaces that timeout. NodeTimeout is then only
	// how long a call that a majority has answered waits at least for the other nodes.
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

	// OnHandshake is called after the first handshake with a node, and again whenever the node
	// enters a new quarantine. left is the time until the node votes.
	OnHandshake func(node int, left time.Duration, first bool)

	// OnReplicaCount is called with the number of Redis replicas that a node counts: when it first
	// has any, and when it votes again with fewer than before.
	OnReplicaCount func(node, before, now int)

	// OnMissingReplicas is called instead of Warn, about once a minute, while a node lacks too many
	// Redis replicas to vote. left is the time until it votes, or 0 if that needs an operator.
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
	// OnRefusal is called instead of Warn each time that a check finds a node up, but refusing
	// requests. It gets a nil error for each check that passes.
	OnRefusal func(node int, err error)
}

// LimitsOf returns the two timeouts of s under names that have one meaning each. The fields of
// Settings keep their released names, and no other code reads them. Elsewhere, "NodeTimeout" means
// that of redlock.Config, which is the RequestTimeout.
func LimitsOf(s Settings) timing.Limits {
	return timing.Limits{
		RequestTimeout: max(s.NodeTimeout, s.MaxNodeTimeout),
		MinorityWait:   s.NodeTimeout,
	}
}
