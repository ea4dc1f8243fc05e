package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// This file deals with a primary that keeps running after a failover. See also admit.lua.

// isReplacedPrimary reports whether an admission reached the old primary that the guard's current
// dataset has replaced, and whether that old primary lacks its majority. If both are true, the
// guard does not store the old primary's dataset. Called with g.mu held.
//
// Suppose that B replaces A at 03:00, and that a connection pool keeps a connection to A. A request
// reaches A at 03:05, and the next request reaches B. If the guard stored A's dataset, it would
// restart B's quarantine each time that a request reached B again; see isOlderDataset.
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
// and min-replicas-to-write is not set. Nothing would then stop the writes on the old primary. A
// node behind a plain address gets no warning, because only the operator knows whether it needs the
// setting. Called with g.mu held.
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
