package guard

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// CheckServers does the periodic work for a node that has or had Redis replicas: it checks the
// address, and runs a handshake if one is needed. It sends nothing if the node never had a Redis
// replica, or has no plain address.
//
// The next call must follow within untilNext, which is at most 10 s, and calls must not overlap.
// CheckServers blocks until the server has answered or ctx ends. The argument timeout limits only
// the handshake. The check of the address has its own time limit, which the Redial method of g.node
// applies.
func (g *Guard) CheckServers(ctx context.Context, timeout, untilNext time.Duration) {
	g.mu.Lock()
	addressIsDue, handshakeIsDue := g.state.PlanChecks(g.now(), untilNext)
	g.mu.Unlock()
	changed := false
	if addressIsDue {
		g.notifier.warnOfMissedHooks(g.node)
		changed = g.checkAddress(ctx)
	}
	if changed || handshakeIsDue {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		_, _ = g.FullHandshake(ctx) // the next health check reports a failure
	}
}

// checkAddress makes a new connection to the address. It reports whether a handshake is needed,
// because the address has moved or the node has its majority again.
func (g *Guard) checkAddress(ctx context.Context) (changed bool) {
	g.mu.Lock()
	check := g.state.PlanAddressCheck(g.now())
	g.mu.Unlock()
	server, recounted := g.redial(ctx, check.Recount)
	reached := redisinfo.ParseReplication(server.Info)
	g.mu.Lock()
	move := g.state.ObserveAddress(check, reached, server.RunID)
	g.mu.Unlock()
	if move.Warning != "" {
		g.notifier.warn(move.Warning)
	}
	if move.Left {
		g.node.(redisnode.Redialer).Leave(ctx, check.ID)
		g.Reconnected()
	}
	return move.Left || move.Returned || recounted
}

// disconnect starts to close the connections to the primary with this ID, unless the ID is "".
func (g *Guard) disconnect(id string) {
	if id != "" {
		go g.node.(redisnode.Redialer).Leave(context.Background(), id) // the node limits this call
	}
}
