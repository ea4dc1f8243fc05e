package fakenode

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// A Nature is what a node answers to INFO and CONFIG about itself and how it is set up.
type Nature struct {
	Cluster bool
	Evicts  string // the maxmemory-policy, where it may evict keys
	Primary string // host:port of a replica's primary
	Lag     time.Duration
	RunID   string // set it to that of another node to be the same server under another address
}

// SetNature changes what Describe returns from now on.
func (n *Node) SetNature(nature Nature) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nature = nature
}

// Describe returns what INFO and CONFIG would say. It is subject to the same faults as any message.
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
		Replicas: n.identity.replicas, MinReplicas: n.identity.least, GoodReplicas: n.identity.replicas,
		Info: info, Cluster: n.nature.Cluster, Evicts: n.nature.Evicts, Lag: n.nature.Lag,
	}
	if n.identity.slave {
		facts.Role, facts.Primary = "slave", n.nature.Primary
	}
	if n.nature.RunID != "" {
		facts.RunID = n.nature.RunID
	}
	return facts, nil
}

// Fresh returns false, because a Link is always the same connection.
func (l *Link) Fresh() bool { return false }

// Describe returns what INFO and CONFIG would say.
func (n *Node) Describe(ctx context.Context) (quorum.Facts, error) {
	return n.self.Describe(ctx)
}

// Fresh returns false.
func (n *Node) Fresh() bool { return false }
