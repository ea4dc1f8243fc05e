package fakenode

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// ServerConfig holds the settings that a node reports through INFO and CONFIG.
type Nature struct {
	Cluster bool
	Evicts  string // the maxmemory-policy, if it allows eviction
	Primary string // host:port of a replica's primary
	Lag     time.Duration
	RunID   string // use another node's run ID to simulate one server with two addresses
}

// SetServerConfig changes what Describe returns from now on.
func (n *Node) SetNature(config Nature) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.config = config
}

// Describe returns what INFO and CONFIG would report. It is subject to the same faults as any
// message.
func (l *Link) Describe(ctx context.Context) (quorum.Facts, error) {
	if err := l.Exec(ctx, &quorum.Batch{}); err != nil {
		return quorum.Facts{}, err
	}
	n := l.node
	n.mu.Lock()
	defer n.mu.Unlock()
	info, err := n.info()
	if err != nil {
		return quorum.Facts{}, err
	}
	facts := quorum.Facts{
		RunID: n.identity.runID, Version: "7.0.15", Role: "master",
		Replicas: n.identity.replicas, MinReplicas: n.identity.minReplicas, GoodReplicas: n.identity.replicas,
		Info: info, Cluster: n.config.Cluster, Evicts: n.config.Evicts, Lag: n.config.Lag,
	}
	if n.identity.isReplica {
		facts.Role, facts.Primary = "slave", n.config.Primary
	}
	if n.config.RunID != "" {
		facts.RunID = n.config.RunID
	}
	return facts, nil
}

// Fresh returns false, because a Link is always the same connection.
func (l *Link) Fresh() bool { return false }

// Describe returns what INFO and CONFIG would report.
func (n *Node) Describe(ctx context.Context) (quorum.Facts, error) {
	return n.self.Describe(ctx)
}

// Fresh returns false.
func (n *Node) Fresh() bool { return false }
