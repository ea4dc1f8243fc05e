package redisnode

import (
	"context"
	"time"
)

// These interfaces are not a part of Node, because it also means something if a node lacks them.

// A Connector is a Node that is reached over connections. The in-memory nodes of tests are not,
// except in simulations.
type Connector interface {
	// Connecting returns an error while the node waits for its first connection, and nil otherwise.
	Connecting() error
}

// A RoundTripTimer is a Node that measures how long its server takes to answer.
type RoundTripTimer interface {
	// RoundTrip returns that time, or 0 before the first answer.
	RoundTrip() time.Duration
}

// A Redialer is a Node that may be able to show where its address leads now.
type Redialer interface {
	// HasPlainAddress reports whether only the address says which server is the node. A sentinel or
	// a member of a cluster keeps naming the old primary on its side of a partition.
	HasPlainAddress() bool

	// Redial calls use with a node that has one new connection to a plain address. The connection
	// closes when use returns or its context ends.
	Redial(ctx context.Context, use func(context.Context, Node) error) error

	// Leave closes the node's connections to the server with this master_replid, so that the next
	// request connects to the address again. It may block for as long as connecting does. It can
	// miss a connection, so call it again whenever that server answers.
	Leave(ctx context.Context, identity string)
}
