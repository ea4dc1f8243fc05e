package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// This file deals with a primary that keeps running after a failover. See also admit.lua.

// isReplacedPrimary reports whether an admission reached the predecessor of the guard's dataset,
// and that server lacks its majority. The guard then keeps its dataset. Otherwise each return to
// the successor would restart the quarantine there; see isOlderDataset. Called with g.mu held.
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
	if failsOver && hasReplicas && details.Role == "master" && details.MinReplicas == 0 {
		return warnNoMinReplicas
	}
	return ""
}
