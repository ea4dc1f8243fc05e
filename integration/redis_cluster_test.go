package integration

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Tests in which the only node is a Redis Cluster of three primaries with a replica each.

// everyClient lists the clients of contendOnCluster.
var everyClient = []int{0, 1, 2, 3}

// contendOnCluster starts a contention of four clients. One has a ClusterClient. The others start
// from the slot's primary, from its replica and from a primary of another shard.
func (f *redisClusterFixture) contendOnCluster(slot int) *contention {
	f.Helper()
	routed, _ := f.routedClient(billing)
	f.admit(routed)
	shard := f.shard(slot)
	c := f.contend(routed, f.clientAt(shard.Primary, billing), f.clientAt(shard.Replica, billing),
		f.clientAt(f.shard(f.otherSlots(slot)[0]).Primary, billing))
	c.awaitProgress("at the start", everyClient...)
	return c
}

func (f *redisClusterFixture) otherSlots(slot int) []int {
	f.Helper()
	others, err := f.redis.OtherSlots(f.Context(), slot)
	f.must(err)
	return others
}

func (f *redisClusterFixture) keysInSlot(n *Node, slot int) int64 {
	f.Helper()
	count, err := n.Do(f.Context(), "CLUSTER", "COUNTKEYSINSLOT", slot)
	f.must(err)
	return count.(int64)
}

// votesFrom waits until the cluster votes, and returns the end of its latest quarantine.
func (f *redisClusterFixture) votesFrom(c *redlock.Client) time.Time {
	f.Helper()
	var status redlock.NodeStatus
	f.waitFor(clusterTimeout, "the cluster votes", func() bool {
		status = c.Nodes(f.Context())[0]
		return status.Err == nil
	})
	return status.VotesFrom
}

// First other slots move to and from the locks' primary. Then the locks' slot moves key by key.
func TestRedisClusterResharding(t *testing.T) {
	t.Parallel()
	long.Test(t)
	f := newRedisClusterFixture(t)
	slot := f.slot(billing)
	c := f.contendOnCluster(slot)
	foreignSlot := f.otherSlots(slot)[0]
	source, target := f.shard(slot).Primary, f.shard(foreignSlot).Primary

	observer := f.clientAt(target, billing)
	before := f.votesFrom(observer)
	f.must(f.redis.MoveSlot(t.Context(), foreignSlot, source))
	f.must(f.redis.MoveSlot(t.Context(), slot+1, target))
	c.awaitProgress("after other slots moved", everyClient...)
	if after := f.votesFrom(observer); !after.Equal(before) {
		t.Errorf("moving other slots caused a quarantine until %v", after)
	}

	move := fault{name: "the slot moves", begin: monotonic.Now()}
	m, err := f.redis.BeginMigration(t.Context(), slot, target)
	f.must(err)
	f.waitFor(clusterTimeout, "the target has a key", func() bool {
		_, err := m.MoveKeys(t.Context(), 1)
		f.must(err)
		return f.keysInSlot(target, slot) > 0
	})
	f.waitFor(clusterTimeout, "the source redirects a client", func() bool {
		stats, err := source.Do(t.Context(), "INFO", "errorstats")
		f.must(err)
		return strings.Contains(stats.(string), "errorstat_ASK") ||
			strings.Contains(stats.(string), "errorstat_TRYAGAIN")
	})
	f.must(m.Finish(t.Context()))
	move.end = monotonic.Now()
	if left := f.keysInSlot(source, slot); left > 0 {
		t.Errorf("the source still has %d keys", left)
	}

	c.awaitProgress("after the slot moved", everyClient...)
	c.wantQuarantine(move)
	c.check()
}

// The locks' primary is killed, and returns as a replica after the failover.
func TestRedisClusterKilledPrimary(t *testing.T) {
	t.Parallel()
	long.Test(t)
	f := newRedisClusterFixture(t)
	slot := f.slot(billing)
	c := f.contendOnCluster(slot)
	old := f.shard(slot)

	kill := fault{name: "the primary is killed", begin: monotonic.Now()}
	f.must(old.Primary.Kill())
	kill.end = monotonic.Now()
	f.wantPrimary(slot, old.Replica)
	// This includes the client that was given only the dead member's address.
	c.awaitProgress("after the failover", everyClient...)
	c.wantQuarantine(kill)

	f.must(old.Primary.Start(), f.redis.AwaitHealthy(t.Context()))
	f.wantPrimary(slot, old.Replica)
	c.awaitProgress("after the old primary returned", everyClient...)
	c.check()
}

// The locks' primary and two clients are cut off from the other members and clients. The majority
// promotes the replica while the old primary goes on accepting writes. Only the rule for Redis
// replicas keeps both sides from granting the same locks.
func TestRedisClusterPartition(t *testing.T) {
	t.Parallel()
	long.Test(t)
	f := newRedisClusterFixture(t)
	slot := f.slot(billing)
	old := f.shard(slot)
	var clients []*redlock.Client
	var crossing []*Proxy // the routes from either side to the other
	minority, majority := []int{0, 1}, []int{2, 3}
	for number := range everyClient {
		client, routes := f.routedClient(billing)
		clients = append(clients, client)
		for addr, p := range routes {
			if inMinority := number < len(minority); inMinority != (addr == old.Primary.Addr()) {
				crossing = append(crossing, p)
			}
		}
	}
	f.admit(clients[0])
	c := f.contend(clients...)
	c.awaitProgress("at the start", everyClient...)

	// Redis itself would stop an isolated primary after its node timeout.
	f.must(old.Primary.ConfigSet(t.Context(), "cluster-node-timeout", time.Hour.Milliseconds()))
	f.must(f.redis.Isolate(old.Primary))
	each(f.fixture, len(crossing), crossing, (*Proxy).Cut)
	f.wantPrimary(slot, old.Replica)
	c.awaitProgress("in the majority", majority...)
	start := monotonic.Now()
	c.awaitProgress("still in the majority", majority...)
	for _, number := range minority {
		if _, ok := c.since(start).firstGrant(number); ok {
			t.Errorf("client %d got a lock from the old primary", number)
		}
	}
	for _, n := range []*Node{old.Primary, old.Replica} {
		if reply, err := n.Do(t.Context(), "SETNX", billing+"plain lock", 1); reply != int64(1) {
			t.Errorf("SETNX on %s: got %v, %v; want 1 on both primaries", n.Addr(), reply, err)
		}
	}

	f.must(f.redis.Rejoin(old.Primary), old.Primary.ConfigSet(t.Context(), "cluster-node-timeout",
		clusterNodeTimeout.Milliseconds()))
	each(f.fixture, len(crossing), crossing, (*Proxy).Heal)
	f.must(f.redis.AwaitHealthy(t.Context()))
	f.wantPrimary(slot, old.Replica)
	c.awaitProgress("after the partition", everyClient...)
	c.check()
}

// A tenant is a client with its own hash tag, and a job that is due every second.
type tenant struct {
	f      *redisClusterFixture
	prefix string
	client *redlock.Client
	ticks  atomic.Int64 // that have run
}

func (f *redisClusterFixture) startTenant(prefix string, seed *Node) *tenant {
	f.Helper()
	tn := &tenant{f: f, prefix: prefix, client: f.clientAt(seed, prefix)}
	f.admit(tn.client)
	s, err := schedule.New(tn.client)
	f.must(err)
	f.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), faultTimeout)
		defer cancel()
		_ = s.Shutdown(ctx) // the shard may be down
	})
	_, err = s.Add("report", gocron.CronJob("* * * * * *", true),
		func(context.Context, schedule.Tick) error { tn.ticks.Add(1); return nil })
	f.must(err)
	s.Start()
	return tn
}

// awaitProgress waits until the tenant has got a lock and run two more ticks.
func (tn *tenant) awaitProgress(when string) {
	tn.f.Helper()
	want := tn.ticks.Load() + 2
	l := tn.f.lockWithin(clusterTimeout, tn.client, "k")
	_ = l.Unlock(tn.f.Context()) // if the node answers late, the key expires
	tn.f.waitFor(clusterTimeout, fmt.Sprintf("%s runs ticks %s", tn.prefix, when),
		func() bool { return tn.ticks.Load() >= want })
}

// Two tenants use the same names with different tags, which lie on different shards. One shard
// fails over, and the other tenant goes on. That needs "cluster-require-full-coverage no": by
// default, Redis stops all shards while one has no primary.
func TestRedisClusterTenantsFailIndependently(t *testing.T) {
	t.Parallel()
	long.Test(t)
	const shipping = "{shipping}:"
	f := newRedisClusterFixture(t, WithConfig("cluster-require-full-coverage no"))
	failing := f.shard(f.slot(billing))
	if f.shard(f.slot(shipping)) == failing {
		t.Fatalf("%s and %s are on one shard", billing, shipping)
	}
	// Both start from the member that will die.
	hit, spared := f.startTenant(billing, failing.Primary), f.startTenant(shipping, failing.Primary)
	held := f.lockWithin(clusterTimeout, hit.client, "k")
	spared.awaitProgress("while the other tenant holds a lock of the same name")
	_ = held.Unlock(t.Context())
	hit.awaitProgress("at the start")
	hitBefore, sparedBefore := f.votesFrom(hit.client), f.votesFrom(spared.client)

	// Hold the failover back, so that the shard has no primary for as long as the test needs.
	f.must(failing.Replica.ConfigSet(t.Context(), "cluster-replica-no-failover", "yes"))
	f.must(failing.Primary.Kill(), f.redis.AwaitFailed(t.Context(), failing.Primary))
	spared.awaitProgress("while the other shard has no primary")
	f.wantRefused(hit.client, "k", redlock.ErrNoQuorum)

	f.must(failing.Replica.ConfigSet(t.Context(), "cluster-replica-no-failover", "no"))
	f.wantPrimary(f.slot(billing), failing.Replica)
	spared.awaitProgress("after the other shard's failover")
	hit.awaitProgress("after its failover")
	if after := f.votesFrom(hit.client); !after.After(hitBefore) {
		t.Errorf("%s has voted since %v, want a quarantine after the failover", billing, after)
	}
	if after := f.votesFrom(spared.client); !after.Equal(sparedBefore) {
		t.Errorf("%s had a quarantine until %v, want none", shipping, after)
	}
}
