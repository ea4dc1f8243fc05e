package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// This file deals with a primary that keeps running after a failover. See also admit.lua.

// isReplacedPrimary reports whether an admission has reached the old primary of a failover, and
// that server lacks its majority. The old primary is the server that the guard's current primary
// has replaced. If the result is true, the caller does not store the old primary's dataset. Called
// with g.mu held.
//
// Suppose that B replaces A at 03:00, and that a connection pool keeps a connection to A. A request
// reaches A at 03:05, and the next request reaches B. If the guard had stored A's dataset, it would
// assume that the address has moved back to B, and would restart B's quarantine; see
// isOlderDataset. That would happen again after each request that reaches A.
//
// If A has its majority again, the failover was undone, and A is admitted as usual.
func (g *Guard) isReplacedPrimary(state redisnode.Replication, reply script.Reply) bool {
	return !g.replicas.trusted && state.Identity == g.previousID &&
		2*(1+state.Replicas) <= reply.Servers
}

// overlap returns how long a replaced primary can keep voting. With TrustReplicas that time is 0,
// because the user promises that the old primary has stopped. The exception is a server with
// min-replicas-to-write: the user may rely on that setting, which stops the old primary only after
// a delay.
func (g *Guard) overlap() time.Duration {
	if g.settings.TrustReplicas && g.info.cached().details.MinReplicas == 0 {
		return 0
	}
	return g.extraQuarantine()
}

// minReplicasWarning returns a warning if Sentinel or a Redis Cluster can promote a Redis replica,
// and min-replicas-to-write is not set. Without that setting, the old primary keeps accepting
// writes after a promotion. A node behind a plain address gets no warning, because only the
// operator knows whether that node needs the setting. Called with g.mu held.
func (g *Guard) minReplicasWarning(server serverState) string {
	details := server.backups.withoutBackups(server.details)
	redialer, ok := g.node.(redisnode.Redialer)
	failsOver := details.FollowsSlot || (ok && !redialer.HasPlainAddress())
	hasReplicas := details.Replicas > 0 || g.replicas.servers > 1 // also those that are away
	// After an error reply to INFO, details is empty. Its MinReplicas of 0 then says nothing.
	if failsOver && hasReplicas && details.Role == "master" && details.MinReplicas == 0 {
		return warnNoMinReplicas
	}
	return ""
}
