package servertest

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// A contender keeps trying for one lock on one server. The test can point it at another server.
type contender struct {
	*redlock.Client
	target atomic.Pointer[redisproc.Node]
	lock   atomic.Pointer[redlock.Lock]
	wins   atomic.Int32
}

// contender returns a contender whose only node is initially the given server.
func (f *realFixture) contender(asks *redisproc.Node) *contender {
	f.Helper()
	c := &contender{}
	c.target.Store(asks)
	node := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", MaxRetries: -1,
		Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", c.target.Load().Addr())
		}})
	f.Cleanup(func() { node.Close() })
	c.Client = f.open(redlock.Config{Redis: []redis.UniversalClient{node}, TTL: expiringTTL})
	return c
}

// contend repeatedly takes and holds the lock until ctx ends.
func (c *contender) contend(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if l, err := c.TryLock(ctx, "k"); err == nil {
			c.wins.Add(1)
			c.lock.Store(l)
			select {
			case <-l.Context().Done():
			case <-ctx.Done():
			}
		}
	}
}

// One node has Redis replicas. The first replica is promoted while the old primary keeps running,
// and clients reach both. The node must not vote twice.
func TestRealANodeWithReplicasHasOneHolder(t *testing.T) {
	t.Parallel()
	var all overlapping
	defer all.Wait()
	for _, scenario := range []struct {
		name     string
		replicas int
		follow   int  // other replicas that follow the promoted one
		moves    bool // the holder, not the other client, moves to the promoted server
		old, now bool // whether the old primary and the promoted replica vote in the end
	}{
		{"a pair: the promoted replica takes over", 1, 0, false, false, true},
		{"a pair, and the holder goes with the replica", 1, 0, true, false, true},
		{"one of three servers is promoted: the other two keep voting", 2, 0, false, true, false},
		{"two of three servers split off, with the holder", 2, 1, true, false, true},
		{"two against two: neither side votes", 3, 1, false, false, false},
	} {
		all.run(t, scenario.name, func(t *testing.T) {
			f := onRealNodes(t, 1+scenario.replicas)
			primary, promoted := f.servers[0], f.servers[1]
			for _, replica := range f.servers[1:] {
				f.must(replica.ReplicaOf(primary))
			}
			holder, other := f.contender(primary), f.contender(primary)
			f.admit(holder.Client)
			ctx, stop := context.WithCancel(t.Context())
			var both sync.WaitGroup
			defer both.Wait()
			defer stop()
			both.Go(func() { holder.contend(ctx) })
			waitUntil(t, "the first has the lock", func() bool { return holder.lock.Load() != nil })
			f.awaitHeld(other.Client, "k")
			waitUntil(t, "the replica has the lock, and knows of all servers", func() bool {
				owner, _ := promoted.Do(ctx, "GET", "k")
				servers, _ := promoted.Do(ctx, "HGET", "ql:node", "servers")
				return owner != nil && strings.HasSuffix(fmt.Sprint(servers), fmt.Sprint(" ", len(f.servers)))
			})

			mover := other
			if scenario.moves {
				mover = holder
			}
			f.must(promoted.ReplicaOf(nil))
			for _, replica := range f.servers[2:][:scenario.follow] {
				f.must(replica.ReplicaOf(promoted))
			}
			began := time.Now()
			mover.target.Store(promoted)
			_, err := primary.Do(ctx, "CLIENT", "KILL", "TYPE", "normal")
			f.must(err)
			both.Go(func() { other.contend(ctx) })

			const until = pairQuarantine + 2*expiringTTL // quarantines and lock have ended
			for time.Since(began) < until {
				// Load both first, so that both locks were won before either is checked.
				first, second := holder.lock.Load(), other.lock.Load()
				if a, b := first.Remaining(), second.Remaining(); a > 0 && b > 0 {
					t.Fatalf("%v after the promotion there are two holders, for %v and %v",
						time.Since(began).Round(time.Millisecond), a, b)
				}
				time.Sleep(time.Millisecond)
			}
			for _, side := range []struct {
				name  string
				at    *redisproc.Node
				votes bool
			}{{"the old primary", primary, scenario.old}, {"the promoted replica", promoted, scenario.now}} {
				c := f.contender(side.at).Client
				if side.votes { // a busy machine may have started its quarantine late
					waitUntil(t, side.name+" votes", func() bool { return f.status(c).Err == nil })
				} else if f.status(c).Err == nil {
					t.Errorf("%s votes, want no vote", side.name)
				}
			}
		})
	}
}
