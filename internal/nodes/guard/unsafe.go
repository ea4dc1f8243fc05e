package guard

import (
	"fmt"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// This file refuses the servers on which a lock could have two holders in spite of the guard.

const orAcceptTheRisk = ", or set Config.DisableRestartGuard if a lock may have two holders"

var (
	// Suppose that a server grants a lock at 03:00:00, and restarts at 03:00:02 from a snapshot of
	// 02:59. The snapshot has ql:node, but not the lock. Only a new ID in INFO shows that loss.
	errNoInfo = &fault.UnsafeError{
		Cause:  "it denies INFO, so a restart would go unnoticed",
		Remedy: "allow INFO for this Redis user (+info)" + orAcceptTheRisk,
	}
	errNoID = &fault.UnsafeError{
		Cause:  "its INFO has neither master_replid nor run_id, so a restart would go unnoticed",
		Remedy: "use a server that shows one of them, such as Redis or Valkey" + orAcceptTheRisk,
	}
	// Two scripts that run at once can both find a lock free.
	errGarnet = &fault.UnsafeError{
		Cause:  "it is Garnet, whose scripts are not atomic by default",
		Remedy: "use Redis or Valkey" + orAcceptTheRisk,
	}
	errUpstash = &fault.UnsafeError{
		Cause:  "it is Upstash, where two servers can grant the same lock",
		Remedy: "use Redis or Valkey" + orAcceptTheRisk,
	}

	errBelowMinReplicas = fault.TooFewReplicas.New("not usable: min-replicas-to-write is not met")
)

// checkProduct returns a refusal if the guard cannot rely on the scripts of this server.
func checkProduct(server redisinfo.ServerInfo) (refusal error) {
	switch {
	case server.Garnet:
		return errGarnet
	case server.Upstash:
		return errUpstash
	}
	return nil
}

// isBelowMinReplicas reports whether a server should refuse writes, but runs scripts anyway, as an
// early Redis 6 does. The guard then refuses in its place. Otherwise a primary that is cut off and
// restarts empty would vote alone, although the operator relies on min-replicas-to-write.
func (g *Guard) isBelowMinReplicas(state redisinfo.Replication) bool {
	if !state.NeedsReplicas {
		return false
	}
	server := g.info.cached().details
	return state.GoodReplicas < server.MinReplicas && redisinfo.IgnoresMinReplicas(server)
}

// infoRefusal returns the refusal of a node that has answered INFO with an error.
func infoRefusal(reply error) error {
	if redisnode.DeniesInfo(reply) {
		return errNoInfo.WithReply(reply)
	}
	return fmt.Errorf("not usable: INFO: %w", reply)
}

// admitWithoutInfo ends an admission whose INFO has failed. Only a test server, such as miniredis,
// then votes. It does so without a guard, until an admission gets a reply to INFO.
func (g *Guard) admitWithoutInfo(reply error) (refusal error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.contacted = true
	if !redisnode.IsTestServerReply(reply) || g.lastID != "" {
		g.refusal = infoRefusal(reply)
		return g.refusal
	}
	g.off = true
	g.refusal = nil
	g.limitation = warnTestServer
	return nil
}
