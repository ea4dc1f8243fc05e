package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/redlock"
)

// clusterNodeTimeout is long enough that a busy machine causes no failover.
const clusterNodeTimeout = 5 * time.Second

// billing is the prefix of most clients. Its hash tag selects their slot.
const billing = "{billing}:"

// A redisClusterFixture has a RedisCluster, and creates clients whose only node is that cluster.
type redisClusterFixture struct {
	*fixture
	redis *RedisCluster
}

func newRedisClusterFixture(t *testing.T, opts ...Option) *redisClusterFixture {
	t.Helper()
	c := RedisClusterForTest(t, clusterNodeTimeout, opts...)
	return &redisClusterFixture{&fixture{T: t, Cluster: &Cluster{Nodes: c.Members}}, c}
}

// clientAt creates a client that is given only the address of one member.
func (f *redisClusterFixture) clientAt(member *Node, prefix string) *redlock.Client {
	f.Helper()
	return f.newClient(redlock.Config{Addrs: []string{member.Addr()}, Prefix: prefix})
}

// routedClient creates a client from a ClusterClient that has its own proxies.
func (f *redisClusterFixture) routedClient(prefix string) (*redlock.Client, Routes) {
	f.Helper()
	routes, err := f.redis.NewRoutes()
	f.must(err)
	own := redis.NewClusterClient(&redis.ClusterOptions{Addrs: f.Addrs(), Dialer: routes.Dial})
	f.Cleanup(func() { own.Close() })
	cfg := redlock.Config{Clusters: []*redis.ClusterClient{own}, Prefix: prefix}
	return f.newClient(cfg), routes
}

func (f *redisClusterFixture) slot(key string) int {
	f.Helper()
	slot, err := f.redis.Slot(f.Context(), key)
	f.must(err)
	return slot
}

// shard waits until the slot has a primary.
func (f *redisClusterFixture) shard(slot int) Shard {
	f.Helper()
	s, err := f.redis.AwaitShard(f.Context(), slot)
	f.must(err)
	return s
}

// wantPrimary waits until the slot has a primary, which must be the given member.
func (f *redisClusterFixture) wantPrimary(slot int, want *Node) {
	f.Helper()
	if got := f.shard(slot).Primary; got != want {
		f.Fatalf("slot %d is at %s, want %s", slot, got.Addr(), want.Addr())
	}
}

// A contention is clients that contend for two locks, and the history that they record.
type contention struct {
	f    *fixture
	stop func()

	mu      sync.Mutex // guards history
	history history
}

// contend starts a recordingClient for each client. Their numbers are their indexes.
func (f *fixture) contend(clients ...*redlock.Client) *contention {
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	c := &contention{f: f, stop: func() { cancel(); running.Wait() }}
	f.Cleanup(c.stop)
	for number, client := range clients {
		// A recordingClient derives its pauses from ttl. The shorter value gives more hand-offs.
		r := &recordingClient{client: client, number: number, names: []string{"a", "b"},
			ttl: historyTTL, random: rand.New(rand.NewPCG(rand.Uint64(), 0)), write: c.record}
		running.Go(func() {
			for ctx.Err() == nil {
				r.step(ctx)
			}
		})
	}
	return c
}

func (c *contention) record(e entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history.entries = append(c.history.entries, e)
}

// since returns the part of the history whose calls began after a time of the monotonic clock.
func (c *contention) since(start int64) *history {
	c.mu.Lock()
	defer c.mu.Unlock()
	var h history
	for _, e := range c.history.entries {
		if e.Call > start {
			h.entries = append(h.entries, e)
		}
	}
	return &h
}

// awaitProgress waits until the locks have changed hands minHandoffs more times, and each of the
// given clients has held one.
func (c *contention) awaitProgress(when string, clients ...int) {
	c.f.Helper()
	start := monotonic.Now()
	c.f.waitFor(clusterTimeout, "locks change hands "+when, func() bool {
		h := c.since(start)
		for _, client := range clients {
			if _, ok := h.firstGrant(client); !ok {
				return false
			}
		}
		return h.tally().handoffs >= minHandoffs
	})
	c.f.Logf("%s: %v in %v", when, c.since(start).tally(),
		time.Duration(monotonic.Now()-start).Round(time.Millisecond))
}

// anyClient makes firstGrant consider all clients.
const anyClient = -1

// firstGrant returns the time at which a call first returned a lock to the client.
func (h *history) firstGrant(client int) (at int64, ok bool) {
	for _, e := range h.entries {
		if e.Kind == kindAcquired && (client == anyClient || client == e.Client) &&
			(!ok || e.Return < at) {
			at, ok = e.Return, true
		}
	}
	return at, ok
}

// wantQuarantine checks that the restart guard noticed a fault that gave the slot another primary.
// No call that began after the fault may get a lock within MaxTTL plus pairLag of its beginning.
func (c *contention) wantQuarantine(f fault) {
	c.f.Helper()
	c.mu.Lock()
	c.history.faults = append(c.history.faults, f)
	c.mu.Unlock()
	first, _ := c.since(f.end).firstGrant(anyClient)
	took := time.Duration(first - f.begin)
	c.f.Logf("%s: the next lock came after %v", f.name, took.Round(time.Millisecond))
	if took < ttl+pairLag {
		c.f.Errorf("%s: got a lock after %v, want none for %v", f.name, took, ttl+pairLag)
	}
}

// check stops the clients, and lets porcupine check their history.
func (c *contention) check() {
	c.f.Helper()
	c.stop()
	result, htmlPath, err := c.history.check(fmt.Sprintf("%s-%d", c.f.Name(), time.Now().Unix()))
	c.f.must(err)
	got := c.history.tally()
	c.f.Logf("history: %v, %v", result, got)
	if result != porcupine.Ok {
		c.f.Errorf("porcupine says %v; see %s", result, htmlPath)
	}
	if got.contended == 0 {
		c.f.Error("no attempt found a lock held, so the history proves nothing")
	}
}
