package member

import (
	"cmp"
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// noDataset is an identity that no dataset has, so an acquire that expects it writes nothing.
const noDataset = "none"

// SurveyNode asks one node, and returns why a lock would not get its vote now, or nil. A lock needs
// only one round trip within NodeTimeout, so the survey's round trips get one timeout each. It
// blocks for that long or until ctx ends, unless an application's client ignores contexts.
func (g *Group) SurveyNode(ctx context.Context, node int) error {
	ctx, cancel := context.WithTimeout(ctx, guard.HandshakeTrips*g.RequestTimeout())
	defer cancel()
	m := g.members[node]
	r, _ := m.report(ctx)
	if r.Err == nil { // a node that is too slow for requests has an open circuit breaker
		r = m.cachedReport()
	}
	return g.withRefusal(r).Err
}

// PrepareNode lets the next lock get by with one round trip to a node that votes. It takes no lock,
// and blocks for the running health check, and then like SurveyNode.
//
// Suppose that a round trip takes 150 ms, and that NodeTimeout is 500 ms. A client's first lock can
// need four of them: for a second connection because the health check is using the first, for the
// INFO that follows a new connection, for NOSCRIPT, and for the vote.
func (g *Group) PrepareNode(ctx context.Context, node int) error {
	m := g.members[node]
	m.health.awaitIdle(ctx)
	ctx, cancel := context.WithTimeout(ctx, guard.HandshakeTrips*g.RequestTimeout())
	defer cancel()
	acquire := g.commands.Acquire(new(command.AcquireBuffer), keyspace.WriteProbe, new("nobody"),
		time.Millisecond, new(uint64(1)))
	loadScript := redisnode.Batch{Calls: []redisnode.Call{{Command: acquire, Guarded: true}},
		Identity: noDataset}
	if err := m.guard.Exec(ctx, &loadScript); err != nil {
		return err
	}
	refusal, err := m.guard.Handshake(ctx)
	return cmp.Or(err, refusal)
}
