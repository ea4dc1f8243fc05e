package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// The size of a RedisCluster.
const (
	shardCount = 3
	slotCount  = 16384
)

// busPort is each member's port for the cluster bus, inside its container.
const busPort = 16379

// clusterTimeout is how long the members may take to agree on a change, such as a failover.
const clusterTimeout = 2 * time.Minute

// A RedisCluster is a Redis Cluster of three primaries with one Redis replica each. The whole
// cluster is one node of a quorum. It needs Redis 7 or later.
//
// The members talk to each other over a private network. To clients, each member announces the
// address of its own proxy on 127.0.0.1, so clients need no special dialer. Redis uses one port
// number for clients and for replication, so a member listens on its proxy's port number inside its
// container too.
type RedisCluster struct {
	Members []*Node // the three initial primaries, followed by their replicas

	network *privateNetwork
	ids     map[*Node]string // the members' IDs in the cluster, which survive a restart
	closing sync.Once

	mu       sync.Mutex // guards isolated
	isolated map[*Node]bool
}

// StartRedisCluster starts a cluster and waits until it is healthy. nodeTimeout is Redis'
// cluster-node-timeout, after which a silent primary is replaced. If StartRedisCluster fails,
// nothing is left running.
func StartRedisCluster(
	ctx context.Context, nodeTimeout time.Duration, opts ...Option,
) (*RedisCluster, error) {
	if _, err := findImage(ctx); err != nil {
		return nil, err
	}
	network, err := newPrivateNetwork(ctx)
	if err != nil {
		return nil, err
	}
	c := &RedisCluster{network: network, ids: map[*Node]string{}, isolated: map[*Node]bool{}}
	opts = append([]Option{asClusterMember(network, nodeTimeout)}, opts...)
	// Two at a time, because other tests may start containers too, and each Start has a timeout.
	for range shardCount {
		nodes, err := Start(ctx, 2, opts...)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.Members = append(c.Members, nodes.Nodes...)
	}
	if err := c.form(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// RedisClusterForTest is like StartRedisCluster, but cleans up and skips as ForTest does.
func RedisClusterForTest(tb testing.TB, nodeTimeout time.Duration, opts ...Option) *RedisCluster {
	tb.Helper()
	c, err := StartRedisCluster(tb.Context(), nodeTimeout, opts...)
	requireNodes(tb, err)
	tb.Cleanup(func() {
		if err := c.Close(); err != nil {
			tb.Error(err)
		}
	})
	closeWithTest(tb, &Cluster{Nodes: c.Members})
	return c
}

func asClusterMember(network *privateNetwork, nodeTimeout time.Duration) Option {
	return func(s *settings) {
		s.clusterNetwork = network
		s.lines = append(s.lines,
			"cluster-enabled yes",
			fmt.Sprint("cluster-port ", busPort),
			fmt.Sprint("cluster-node-timeout ", nodeTimeout.Milliseconds()),
			"cluster-announce-hostname "+loopback,
			"cluster-preferred-endpoint-type hostname",
			"cluster-replica-validity-factor 0", // promote a replica however late a busy machine is
			"cluster-allow-replica-migration no",
		)
	}
}

// form joins the members, assigns the slots and the replicas, and waits until all agree.
func (c *RedisCluster) form(ctx context.Context) error {
	for i, n := range c.Members {
		id, err := n.Do(ctx, "CLUSTER", "MYID")
		if err != nil {
			return n.wrap("read the ID of", err)
		}
		c.ids[n] = fmt.Sprint(id)
		// Distinct epochs spare the members from resolving collisions.
		if err := n.cluster(ctx, "SET-CONFIG-EPOCH", i+1); err != nil {
			return err
		}
	}
	for i, n := range c.Members[:shardCount] {
		first, last := i*slotCount/shardCount, (i+1)*slotCount/shardCount-1
		if err := n.cluster(ctx, "ADDSLOTSRANGE", first, last); err != nil {
			return err
		}
	}
	if err := c.introduceMembers(ctx); err != nil {
		return err
	}
	for i, n := range c.Members[shardCount:] {
		err := awaitCluster(ctx, "a replica knows its primary", func(ctx context.Context) error {
			return n.cluster(ctx, "REPLICATE", c.ids[c.Members[i]])
		})
		if err != nil {
			return err
		}
	}
	if err := c.AwaitHealthy(ctx); err != nil {
		return err
	}
	// Without its peers' host names on disk, a restarted member would announce them as "?".
	return onAll(c.Members, func(n *Node) error { return n.cluster(ctx, "SAVECONFIG") })
}

// introduceMembers lets each member meet all others, which is faster than gossip.
func (c *RedisCluster) introduceMembers(ctx context.Context) error {
	for i, n := range c.Members {
		ip, err := c.network.ipOf(ctx, n)
		if err != nil {
			return err
		}
		for _, other := range c.Members[:i] {
			if err := other.cluster(ctx, "MEET", ip, n.settings.port, busPort); err != nil {
				return err
			}
		}
	}
	return nil
}

// cluster sends a subcommand of CLUSTER.
func (n *Node) cluster(ctx context.Context, args ...any) error {
	_, err := n.Do(ctx, append([]any{"CLUSTER"}, args...)...)
	return n.wrap(fmt.Sprint("CLUSTER ", args[0]), err)
}

// awaitCluster calls cond until it returns nil, for at most clusterTimeout.
func awaitCluster(ctx context.Context, name string, cond func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	for {
		err := cond(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond): // each call opens a connection to each member
		case <-ctx.Done():
			return fmt.Errorf("integration: Redis Cluster: waiting until %s: %w", name,
				errors.Join(context.Cause(ctx), err))
		}
	}
}

// Isolate cuts a member off from the other members: from the cluster bus and from replication.
// Clients still reach it.
func (c *RedisCluster) Isolate(n *Node) error {
	c.setIsolated(n, true)
	return n.runOperation("isolate",
		func(ctx context.Context) error { return c.network.disconnect(ctx, n) })
}

// Rejoin ends Isolate.
func (c *RedisCluster) Rejoin(n *Node) error {
	defer c.setIsolated(n, false)
	return n.runOperation("heal",
		func(ctx context.Context) error { return c.network.connect(ctx, n) })
}

func (c *RedisCluster) setIsolated(n *Node, isolated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isolated[n] = isolated
}

// connected returns the members that are running and not isolated.
func (c *RedisCluster) connected() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.Members),
		func(n *Node) bool { return c.isolated[n] || !n.isRunning() })
}

// Routes holds one client's own Proxy for each member, by the address that the member announces.
type Routes map[string]*Proxy

// NewRoutes creates another Proxy for each member, for a client that must be partitioned alone.
func (c *RedisCluster) NewRoutes() (Routes, error) {
	routes := Routes{}
	for _, n := range c.Members {
		p, err := n.newProxy()
		if err != nil {
			return nil, err
		}
		routes[n.Addr()] = p
	}
	return routes, nil
}

// Dial can be used as the Dialer of a redis.ClusterClient.
func (r Routes) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	p := r[addr]
	if p == nil {
		return nil, fmt.Errorf("integration: Redis Cluster: no member at %s", addr)
	}
	var d net.Dialer
	return d.DialContext(ctx, network, p.Addr())
}

// Close removes the containers, whatever their state, and their network. It is idempotent.
func (c *RedisCluster) Close() (err error) {
	c.closing.Do(func() { err = errors.Join(onAll(c.Members, (*Node).close), c.network.remove()) })
	return err
}
