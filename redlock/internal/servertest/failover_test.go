package servertest

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Failover tests. The first of three nodes is a pair: a primary with a Redis replica. The user's
// go-redis client always connects to the current primary. After a failover, the node is quarantined
// for MaxTTL plus 13 s. By then every lock that it may have lost has expired.

// pairQuarantine is the length of that quarantine with expiringTTL.
const pairQuarantine = expiringTTL + 13*time.Second

// A pairFixture has the pair and two plain nodes. The plain nodes are the realFixture's servers.
type pairFixture struct {
	*realFixture
	pair    redisproc.Nodes // initially primary, replica
	current atomic.Pointer[redisproc.Node]
	dials   atomic.Int32 // to the pair
	guard   bool
	ttl     time.Duration
}

func onPair(t *testing.T, guard bool) *pairFixture {
	t.Helper()
	f := &pairFixture{realFixture: onRealNodes(t, 2), guard: guard, ttl: expiringTTL}
	if !guard { // a renewal during the failover would repair the lost key
		f.ttl = 10 * time.Minute
	}
	f.pair = redisproc.ForTest(t, 2)
	f.setPrimary(0)
	return f
}

// setPrimary makes one server of the pair the primary and the other its replica. Clients then
// connect to the primary.
func (f *pairFixture) setPrimary(i int) {
	f.Helper()
	f.must(f.pair[i].ReplicaOf(nil), f.pair[1-i].ReplicaOf(f.pair[i]))
	f.current.Store(f.pair[i])
}

// primaryClient returns a go-redis client that always connects to the pair's primary.
func (f *pairFixture) primaryClient() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", // not dialled
		Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
			f.dials.Add(1)
			var d net.Dialer
			return d.DialContext(ctx, "tcp", f.current.Load().Addr())
		}})
}

// user returns a redlock client that uses the pair through the given go-redis client. It can reach
// only the listed plain nodes.
func (f *pairFixture) user(pair *redis.Client, plain ...int) *redlock.Client {
	f.Helper()
	clients := []redis.UniversalClient{pair}
	for i, s := range f.servers {
		addr := s.Addr()
		isListed := false
		for _, listed := range plain {
			isListed = isListed || listed == i
		}
		options := &redis.Options{Addr: addr, MaxRetries: -1}
		if !isListed {
			options.Dialer = func(context.Context, string, string) (net.Conn, error) {
				return nil, fmt.Errorf("no route to %s", addr)
			}
		}
		clients = append(clients, redis.NewClient(options))
	}
	f.Cleanup(func() {
		for _, client := range clients {
			client.Close()
		}
	})
	return f.open(redlock.Config{Redis: clients, TTL: f.ttl, DisableRestartGuard: !f.guard})
}

// lockBareMajority takes a lock with a bare majority that includes the pair. It retries, because on
// a busy machine the primary may briefly refuse writes while its replica lags.
func (f *pairFixture) lockBareMajority(c *redlock.Client, name string) *redlock.Lock {
	f.Helper()
	return f.lockWithin(20*time.Second, c, name)
}

// twoClients admits the nodes and returns two clients. Client a reaches only the first plain node.
func (f *pairFixture) twoClients() (a, b *redlock.Client) {
	f.Helper()
	a, b = f.user(f.primaryClient(), 0), f.user(f.primaryClient(), 0, 1)
	f.admit(b)
	f.lockWithin(0, b, "warm up")
	return a, b
}

// awaitVote waits until the pair votes. That must be at least pairQuarantine after began.
func (f *pairFixture) awaitVote(c *redlock.Client, began time.Time) {
	f.Helper()
	last := ""
	waitUntil(f.T, "the pair votes again", func() bool {
		status := c.Nodes(f.Context())[0]
		if status.Err == nil {
			return true
		}
		if text, _, _ := strings.Cut(status.Err.Error(), " for another"); text != last {
			last = text
			f.Logf("%v after the failover: %v", time.Since(began).Round(time.Millisecond), status.Err)
		}
		return false
	})
	took := time.Since(began)
	f.Logf("votes again %v after the failover", took.Round(time.Millisecond))
	if took < pairQuarantine-100*time.Millisecond {
		f.Error("the pair votes too early")
	}
}

// withAndWithoutGuard runs a test with and without the restart guard. Without the guard there must
// be two holders, which proves that the test can detect them.
func withAndWithoutGuard(t *testing.T, test func(f *pairFixture)) {
	for _, guard := range []bool{true, false} {
		t.Run(fmt.Sprintf("guard=%v", guard), func(t *testing.T) {
			t.Parallel()
			test(onPair(t, guard))
		})
	}
}

// checkLostLock lets b try for a lock that the pair lost at the time began.
func (f *pairFixture) checkLostLock(s *contest, b *redlock.Client, began time.Time) {
	f.Helper()
	s.contend(f.realFixture, b, time.Minute)
	if s.second == nil {
		f.Fatal("no client gets the lock any more")
	}
	f.Logf("the other client has it after %v", time.Since(began).Round(time.Millisecond))
	if s.double == f.guard {
		f.Errorf("two holders: %v, with the guard on: %v", s.double, f.guard)
	}
	if f.guard && s.second.Token() <= s.first.Token() {
		f.Errorf("token %d after %d", s.second.Token(), s.first.Token())
	}
	if f.guard {
		f.awaitVote(b, began)
	}
}

// The lock is on a bare majority that includes the pair, and has not reached the replica. Without a
// quarantine, the pair would now complete the other client's majority.
func TestRealFailOverLosesALock(t *testing.T) {
	t.Parallel()
	withAndWithoutGuard(t, func(f *pairFixture) {
		a, b := f.twoClients()
		s := &contest{first: f.lockBareMajority(a, "k")}
		f.must(f.pair[0].Kill())
		f.must(f.pair[1].ReplicaOf(nil))
		began := time.Now()
		_, err := f.pair[1].Do(f.Context(), "DEL", "k") // simulates replication lag
		f.must(err)
		f.current.Store(f.pair[1])
		f.checkLostLock(s, b, began)
	})
}

// The primary becomes the replica of a server that no client uses, and so loses its data. It then
// becomes the primary again. All this happens on the same connections.
func TestRealFailBackOnTheSameConnection(t *testing.T) {
	t.Parallel()
	withAndWithoutGuard(t, func(f *pairFixture) {
		a, b := f.twoClients()
		s := &contest{first: f.lockBareMajority(a, "k")}
		f.must(f.pair[1].ReplicaOf(nil))
		_, err := f.pair[1].Do(f.Context(), "FLUSHALL") // the interim primary missed the lock
		f.must(err)
		dials := f.dials.Load()
		f.must(f.pair[0].ReplicaOf(f.pair[1]))
		began := time.Now()
		f.must(f.pair[0].ReplicaOf(nil), f.pair[1].ReplicaOf(f.pair[0]))
		f.checkLostLock(s, b, began)
		f.Logf("%d connections to the pair before the failback, %d after it", dials,
			f.dials.Load()-dials)
	})
}

// A lock on all three nodes is held across a failover, with a real sentinel and the Sentinel client
// of go-redis.
func TestRealSentinel(t *testing.T) {
	t.Parallel()
	f := onPair(t, true)
	f.ttl = 2 * realTTL             // a stalled sentinel pauses for 30 s
	for _, server := range f.pair { // or an application's own client is refused
		realclient.Do(t, server, "CONFIG", "SET", "min-replicas-to-write", 1)
	}
	addr := f.sentinel()
	open := func() *redis.Client {
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "pair", SentinelAddrs: []string{addr}, MaxRetries: -1})
	}
	a, b := f.user(open(), 0, 1), f.user(open(), 0, 1)
	f.admit(b)
	first := f.mustLock(a, "k")
	f.awaitHeld(b, "k")
	watcher := f.sentinelClient(addr)
	// Only now, or a busy machine could cause an earlier failover.
	f.must(watcher.Set(t.Context(), "pair", "down-after-milliseconds", "500").Err())
	f.must(f.pair[0].Kill())
	killed := time.Now()
	began := killed // the last time at which the sentinel still named the old primary
	waitUntil(t, "the sentinel has completed the failover", func() bool {
		asked := time.Now()
		at, err := watcher.GetMasterAddrByName(t.Context(), "pair").Result()
		if strings.Join(at, ":") == f.pair[0].Addr() {
			began = asked
		}
		return err == nil && strings.Join(at, ":") == f.pair[1].Addr()
	})
	t.Logf("the sentinel took %v", began.Sub(killed).Round(time.Millisecond))
	// One late reply of the new primary would otherwise make the sentinel fail back.
	f.must(watcher.Set(t.Context(), "pair", "down-after-milliseconds", "600000").Err())
	f.must(f.pair[0].Restart(true), f.pair[0].ReplicaOf(f.pair[1]))
	var votesFrom time.Time
	waitUntil(t, "the new primary is in quarantine", func() bool {
		votesFrom = b.Nodes(t.Context())[0].VotesFrom
		return votesFrom.After(began)
	})
	if got, want := votesFrom.Sub(began), f.ttl+13*time.Second; got < want-100*time.Millisecond {
		t.Errorf("the pair votes %v after the failover, want %v", got, want)
	}
	f.must(realclient.RetryLate(func() error { return first.Extend(t.Context()) }))
	if _, err := b.TryLock(t.Context(), "k"); err == nil {
		t.Error("the other client got the lock")
	}
	f.mustUnlock(first)
	if next := f.lockWithin(f.ttl, b, "k"); next.Token() <= first.Token() {
		t.Errorf("token %d after %d", next.Token(), first.Token())
	}
}

// sentinel starts a Redis Sentinel that watches the pair, and returns its address once it knows the
// replica.
func (f *pairFixture) sentinel() string {
	f.Helper()
	addr := f.startSentinel("pair", f.pair[0])
	watcher := f.sentinelClient(addr)
	waitUntil(f.T, "the sentinel knows the replica", func() bool {
		replicas, err := watcher.Replicas(f.Context(), "pair").Result()
		return err == nil && len(replicas) == 1 && replicas[0]["master-link-status"] == "ok"
	})
	return addr
}

// sentinelClient connects to a sentinel.
func (f *pairFixture) sentinelClient(addr string) *redis.SentinelClient {
	c := redis.NewSentinelClient(&redis.Options{Addr: addr, MaxRetries: -1})
	f.Cleanup(func() { c.Close() })
	return c
}
