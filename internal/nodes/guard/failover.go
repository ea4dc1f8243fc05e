package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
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
func (g *Guard) isReplacedPrimary(state redisinfo.Replication, reply script.Reply) bool {
	return !g.replicas.trusted && state.Identity == g.previousID &&
		2*(1+state.Replicas) <= reply.Servers
}

// sawOldPrimary reports whether the dataset with this ID replaces one that the client has used, and
// whose primary may still vote. If the server is empty, nothing else shows that; see
// coverHiddenFailover in admit.lua.
func (g *Guard) sawOldPrimary(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lastID != id && g.replicas.servers > 0 && g.overlap() > 0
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
