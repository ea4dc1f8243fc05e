package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// This file deals with a primary that keeps running after a failover. See also admit.lua.

// isReplacedPrimary reports whether an admission reached the predecessor of the guard's dataset,
// and that server lacks its majority. The guard then keeps its dataset. Called with g.mu held.
//
// Suppose that B replaces A at 03:00, and that a pool keeps a connection to A. A request reaches A
// at 03:05, and the next one reaches B. If the guard had stored A's dataset, it would restart the
// quarantine of B at each such return; see isOlderDataset.
//
// If A has its majority again, the failover was undone, and A is admitted as usual.
func (g *Guard) isReplacedPrimary(state redisnode.Replication, reply script.Reply) bool {
	return !g.replicas.trusted && state.Identity == g.previousID &&
		2*(1+state.Replicas) <= reply.Servers
}

// overlap returns how long a replaced primary can keep voting. TrustReplicas promises that it has
// stopped, but a user with min-replicas-to-write may rely on that setting to stop it.
func (g *Guard) overlap() time.Duration {
	if g.settings.TrustReplicas && g.info.cached().details.MinReplicas == 0 {
		return 0
	}
	return g.extraQuarantine()
}

// minReplicasWarning returns a warning if Sentinel or a Redis Cluster can promote a Redis replica,
// and nothing then stops the writes on the old primary. Behind a plain address, only the operator
// knows whether the setting is needed. Called with g.mu held.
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
