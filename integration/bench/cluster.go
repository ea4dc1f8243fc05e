package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A fault affects the last one or two of five nodes. A dead node refuses connections. A frozen node
// accepts connections but does not reply. A slow node is healthy, but has slowNodeDelay added to
// each round trip.
type fault string

const (
	oneDead   fault = "one of five nodes dead"
	oneFrozen fault = "one of five nodes frozen"
	oneSlow   fault = "one of five nodes 50 ms away"
	twoDead   fault = "two of five nodes dead"
	twoFrozen fault = "two of five nodes frozen"
	twoSlow   fault = "two of five nodes 50 ms away"
)

const slowNodeDelay = 50 * time.Millisecond

// nodes returns the number of affected nodes.
func (f fault) nodes() int {
	if f == twoDead || f == twoFrozen || f == twoSlow {
		return 2
	}
	return 1
}

func (f fault) isSlow() bool { return f == oneSlow || f == twoSlow }

// inject kills or freezes a node.
func (f fault) inject(n *redisproc.Node) error {
	switch f {
	case oneDead, twoDead:
		return n.Kill()
	case oneFrozen, twoFrozen:
		return n.Freeze()
	}
	return fmt.Errorf("cannot inject fault %q", f)
}

// A cluster is the redis-server processes of one run. They listen on free loopback ports.
type cluster struct {
	healthy redisproc.Nodes           // a workload that needs fewer uses the first ones
	faulty  map[fault]redisproc.Nodes // five separate nodes for each fault that is not slow
}

// startCluster starts and admits the nodes, and injects the faults. ctx limits only the start.
func startCluster(ctx context.Context, s *suite) (c *cluster, err error) {
	c = &cluster{faulty: map[fault]redisproc.Nodes{}}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.close())
		}
	}()
	if c.healthy, err = startNodes(ctx, s.healthyNodes()); err != nil {
		return c, err
	}
	for _, f := range s.faults() {
		if f.isSlow() {
			continue
		}
		nodes, err := startNodes(ctx, defaultNodes)
		c.faulty[f] = nodes
		if err != nil {
			return c, err
		}
		for _, n := range nodes[len(nodes)-f.nodes():] {
			if err := f.inject(n); err != nil {
				return c, err
			}
		}
	}
	return c, nil
}

func startNodes(ctx context.Context, count int) (redisproc.Nodes, error) {
	nodes, err := redisproc.Start(ctx, count)
	if err != nil {
		return nil, err
	}
	return nodes, peers.Admit(ctx, nodes.Addrs())
}

// nodes returns the five healthy nodes that most workloads use.
func (c *cluster) nodes() redisproc.Nodes { return c.healthy[:defaultNodes] }

// withFault returns the five nodes for a fault, and the subset that replies.
func (c *cluster) withFault(f fault) (nodes, replying redisproc.Nodes) {
	if f.isSlow() {
		return c.nodes(), c.nodes()
	}
	nodes = c.faulty[f]
	return nodes, nodes[:len(nodes)-f.nodes()]
}

func (c *cluster) close() error {
	errs := []error{c.healthy.Close()}
	for _, nodes := range c.faulty {
		errs = append(errs, nodes.Close())
	}
	return errors.Join(errs...)
}

// measureRTT returns the median round-trip time of consecutive PINGs to an otherwise idle node.
func measureRTT(
	ctx context.Context, addr string, pings int, dial peers.Dialer,
) (time.Duration, error) {
	c := redis.NewClient(&redis.Options{Addr: addr, Dialer: dial})
	defer c.Close()
	took := make([]time.Duration, 0, pings)
	for range pings {
		start := time.Now()
		if err := c.Ping(ctx).Err(); err != nil {
			return 0, err
		}
		took = append(took, time.Since(start))
	}
	return stats.Median(took), nil
}
