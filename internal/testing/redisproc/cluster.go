package redisproc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// A Cluster is a Redis Cluster. Its members are Nodes, so a test can kill, freeze and restart them.
// A restarted member keeps its ID, role and slots.
//
// By default the cluster never fails over by itself, because its node timeout is five minutes. Use
// Failover or Takeover, or set "cluster-node-timeout" with WithConfig.
//
// The methods may be called concurrently, but two changes of the cluster at once may fail.
type Cluster struct {
	// Nodes lists the members by their roles at the start: the primaries, then one replica of each
	// primary in the same order, then a second replica of each, and so on. It never changes.
	Nodes

	primaries int
	ids       map[*Node]string

	mu     sync.Mutex   // guards what follows
	cutOff Nodes        // see Partition
	used   map[int]bool // the slots that Prefix has handed out
}

// clusterTimeout limits each change of a cluster, on a very busy machine.
const clusterTimeout = 90 * time.Second

// StartCluster starts a cluster whose primaries have equal shares of the slots and the given number
// of replicas each. It returns when the cluster is settled. That takes over two seconds, because a
// new primary waits so long. For ctx and errors, see Start. Close ends the cluster.
func StartCluster(ctx context.Context, primaries, replicas int, opts ...Option) (*Cluster, error) {
	if primaries < 1 || replicas < 0 {
		return nil, fmt.Errorf("redisproc: cannot start a cluster of %d primaries with %d replicas",
			primaries, replicas)
	}
	opts = append(slices.Clone(opts), func(s *settings) { s.cluster = true })
	nodes, err := Start(ctx, primaries*(1+replicas), opts...)
	if err != nil {
		if strings.Contains(err.Error(), ">>> 'cluster-port") {
			err = fmt.Errorf("redisproc: a cluster needs Redis 7.0: %w", errors.ErrUnsupported)
		}
		return nil, err
	}
	c := &Cluster{Nodes: nodes, primaries: primaries, ids: map[*Node]string{}, used: map[int]bool{}}
	if err := c.form(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("redisproc: form a cluster: %w", err), nodes.Close())
	}
	return c, nil
}

func (c *Cluster) form(ctx context.Context) error {
	for i, n := range c.Nodes {
		// Distinct epochs spare the members some rounds of resolving collisions.
		commands := [][]any{{"CLUSTER", "SET-CONFIG-EPOCH", i + 1}}
		if i < c.primaries {
			commands = append(commands,
				[]any{"CLUSTER", "ADDSLOTSRANGE", c.firstSlot(i), c.firstSlot(i+1) - 1})
		}
		id, err := n.doAll(ctx, append(commands, []any{"CLUSTER", "MYID"})...)
		if err != nil {
			return n.wrap("configure", err)
		}
		c.ids[n] = fmt.Sprint(id)
	}
	if err := c.gossip(ctx); err != nil {
		return err
	}
	for i := c.primaries; i < len(c.Nodes); i++ {
		if err := c.replicate(ctx, c.Nodes[i], c.Nodes[i%c.primaries]); err != nil {
			return err
		}
	}
	return c.Settle(ctx)
}

// firstSlot returns the first slot that a primary has at the start.
func (c *Cluster) firstSlot(primary int) int { return primary * slotCount / c.primaries }

// ID returns a member's ID, as CLUSTER MYID does.
func (c *Cluster) ID(n *Node) string { return c.ids[n] }

// Prefix returns a key prefix with a hash tag, such as "{t7}:". Its slot belonged to Nodes[primary]
// at the start. Each call returns another slot, so tests with their own prefixes can share a
// cluster. Prefix panics if that primary has no unused slot.
func (c *Cluster) Prefix(primary int) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range 100 * slotCount {
		prefix := fmt.Sprintf("{t%d}:", i)
		slot := Slot(prefix)
		if slot >= c.firstSlot(primary) && slot < c.firstSlot(primary+1) && !c.used[slot] {
			c.used[slot] = true
			return prefix
		}
	}
	panic(fmt.Sprintf("redisproc: primary %d has no unused slot", primary))
}

// Primary returns the member that has the slot of a key, according to the first reachable member.
// The result may be a member that is down.
func (c *Cluster) Primary(ctx context.Context, key string) (*Node, error) {
	slot := Slot(key)
	found, err := c.find(ctx, func(m memberInfo) bool { return m.has(slot) })
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("redisproc: no member has slot %d", slot)
	}
	return found[0], nil
}

// Replicas returns the replicas of a primary according to the first reachable member, including
// replicas that are down.
func (c *Cluster) Replicas(ctx context.Context, primary *Node) (Nodes, error) {
	return c.find(ctx, func(m memberInfo) bool { return m.primary == c.ids[primary] })
}

// find returns the members that match, according to the first reachable member.
func (c *Cluster) find(ctx context.Context, match func(memberInfo) bool) (Nodes, error) {
	reachable := c.reachable()
	if len(reachable) == 0 {
		return nil, errors.New("redisproc: no member of the cluster is reachable")
	}
	v, err := readView(ctx, reachable[0])
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool {
		m, known := v[c.ids[n]]
		return !known || !match(m)
	}), err
}

// reachable returns the members that run, are not frozen and are not cut off.
func (c *Cluster) reachable() Nodes {
	c.mu.Lock()
	cutOff := c.cutOff
	c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return !n.running() || n.frozen || slices.Contains(cutOff, n)
	})
}

// Partition cuts the cluster bus between these members and all others, and ends an earlier
// partition. Without arguments it only heals. Clients and replication still reach every member. The
// other methods ignore the members that are cut off. The cluster needs WithPartitions.
func (c *Cluster) Partition(cutOff ...*Node) error {
	if !c.Nodes[0].settings.partitions {
		return errors.New("redisproc: partition: the cluster was started without WithPartitions")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cutOff = slices.Clone(cutOff)
	for _, n := range c.Nodes {
		var across []string
		for _, other := range c.Nodes {
			if slices.Contains(cutOff, n) != slices.Contains(cutOff, other) {
				across = append(across, c.ids[other])
			}
		}
		n.bus.block(across)
	}
	return nil
}
