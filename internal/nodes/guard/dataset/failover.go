package dataset

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// This file deals with a primary that keeps running after a failover. See also admit.lua.

// ExtraQuarantine returns how much longer than MaxTTL the quarantine lasts on a node that has or
// had Redis replicas. This extra time covers the votes that an old primary gives after a failover.
//
// The result is usually promotionDelay, which assumes that an old primary stops voting after
// replicaGrace (10 s). But a client that does not count the servers relies on Redis to stop the old
// primary, and Redis does so only after min-replicas-max-lag. If that setting exceeds replicaGrace,
// the difference is added.
func ExtraQuarantine(server redisinfo.ServerInfo) time.Duration {
	return max(server.Lag-replicaGrace, 0) + promotionDelay
}

// isReplacedPrimary reports whether an admission has reached the old primary of a failover, and
// that server lacks its majority. The old primary is the server that the guard's current primary
// has replaced. If the result is true, the caller does not store the old primary's dataset.
//
// Suppose that B replaces A at 03:00, and that a connection pool keeps a connection to A. A request
// reaches A at 03:05, and the next request reaches B. If the guard had stored A's dataset, it would
// assume that the address has moved back to B, and would restart B's quarantine; see
// isOlderDataset. That would happen again after each request that reaches A.
//
// If A has its majority again, the failover was undone, and A is admitted as usual.
func (s *State) isReplacedPrimary(state redisinfo.Replication, reply script.Reply) bool {
	return !s.config.TrustReplicas && state.Identity == s.previousID &&
		2*(1+state.Replicas) <= reply.Servers
}

// SawOldPrimary reports whether the dataset with this ID replaces one that the client has used, and
// whose primary may still vote. If the server is empty, nothing else shows that; see
// coverHiddenFailover in admit.lua.
func (s *State) SawOldPrimary(id string) bool {
	return s.lastID != id && s.replicas.servers > 0 && s.config.Overlap(s.world.Server()) > 0
}

// Overlap returns how long a replaced primary can keep voting. With TrustReplicas that time is 0,
// because the user promises that the old primary has stopped. The exception is a server with
// min-replicas-to-write: the user may rely on that setting, which stops the old primary only after
// a delay.
func (c *Config) Overlap(server redisinfo.ServerInfo) time.Duration {
	if c.TrustReplicas && server.MinReplicas == 0 {
		return 0
	}
	return ExtraQuarantine(server)
}
