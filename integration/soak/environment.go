package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	nodes  = 5
	quorum = nodes/2 + 1
)

// baseOffsets is how far each replica's wall clock is ahead of the nodes' when there is no fault.
var baseOffsets = [replicas]time.Duration{0, -7 * time.Second, 90 * time.Second}

// An environment holds the nodes, the replicas and all records. Each replica reaches the nodes
// through its own proxies.
type environment struct {
	cluster *integration.Cluster
	proxies []integration.Proxies // by replica
	random  *rand.Rand

	group     replicaproc.Group[record]
	processes [replicas]*replicaproc.Replica // the newest of each replica
	starts    [replicas]int                  // how often each replica was started
	nodeIndex map[string]int                 // by the address of a proxy

	mu     sync.Mutex // guards the fields below
	faults []fault
	stalls []stall
}

func newEnvironment(ctx context.Context, seed uint64) (*environment, error) {
	c, err := integration.Start(ctx, nodes, integration.WithClock())
	if err != nil {
		return nil, err
	}
	env := &environment{cluster: c, random: rand.New(rand.NewPCG(seed, 0))}
	env.group.Decode, env.nodeIndex = env.decode, map[string]int{}
	if err := env.connect(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return env, nil
}

// connect creates the replicas' proxies and admits the nodes.
func (env *environment) connect(ctx context.Context) error {
	for range replicas {
		proxies, err := env.cluster.NewProxies()
		if err != nil {
			return err
		}
		for i, addr := range proxies.Addrs() {
			env.nodeIndex[addr] = i
		}
		env.proxies = append(env.proxies, proxies)
	}
	// The nodes are new, so they cannot have lost any locks.
	client, err := redlock.New(redlock.Config{Addrs: env.cluster.Addrs(), TTL: ttl,
		NodeTimeout: nodeTimeout})
	if err != nil {
		return err
	}
	return errors.Join(client.Admit(ctx), client.Close())
}

// close stops the replicas and the nodes. It is idempotent.
func (env *environment) close() error {
	env.group.Kill()
	return env.cluster.Close()
}
