package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests in which one of three nodes is a Pair, reached through the Sentinel client of go-redis.
// After a failover, the pair does not vote for MaxTTL plus 13 s. By then, every lock that it can
// have lost has expired.

// pairLag is how much longer than MaxTTL the pair's quarantine lasts.
const pairLag = 13 * time.Second

// A pairFixture has a Pair in addition to the plain nodes of the fixture.
type pairFixture struct {
	*fixture
	pair *Pair
}

func newPairFixture(t *testing.T) *pairFixture {
	t.Helper()
	f := &pairFixture{fixture: newFixture(t, 2)}
	f.pair = PairForTest(t)
	countFaults(t, f.pair.all())
	return f
}

// sentinelClient creates a client for the pair and for the plain nodes at the given addresses.
func (f *pairFixture) sentinelClient(cfg redlock.Config, plain ...string) *redlock.Client {
	f.Helper()
	cfg.Clients = []*redis.Client{redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: PairName, SentinelAddrs: f.pair.SentinelAddrs(), Dialer: f.pair.Dial,
		MaxRetries: -1, DialTimeout: time.Second})}
	for _, addr := range plain {
		cfg.Clients = append(cfg.Clients,
			redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1}))
	}
	f.Cleanup(func() {
		for _, client := range cfg.Clients {
			client.Close()
		}
	})
	return f.newClient(cfg)
}

// warmUp admits all nodes and takes a first lock.
func (f *pairFixture) warmUp(c *redlock.Client) {
	f.Helper()
	f.admit(c)
	f.unlock(f.lockWithin(ttl, c, "warm up"))
}

// awaitPrimary waits until the sentinels say that this server is the primary.
func (f *pairFixture) awaitPrimary(n *Node) {
	f.Helper()
	start := time.Now()
	for i := range f.pair.Sentinels {
		f.waitFor(pairTimeout, "sentinels agree on the primary", func() bool {
			now, err := f.pair.Primary(f.Context(), i)
			return err == nil && now == n
		})
	}
	f.Logf("the sentinels took %v", time.Since(start).Round(time.Millisecond))
}

// awaitFailoverReady waits until another failover is possible.
func (f *pairFixture) awaitFailoverReady() {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), pairTimeout)
	defer cancel()
	f.must(f.pair.await(ctx, "the replica is in sync", f.pair.checkInSync),
		f.pair.await(ctx, "sentinels see both", f.pair.checkSentinels))
}

// waitPairVotes waits until c sees the pair vote. At least MaxTTL plus pairLag must have passed
// since start, which is before the failover.
func (f *pairFixture) waitPairVotes(c *redlock.Client, maxTTL time.Duration, start time.Time) {
	f.Helper()
	last := ""
	f.waitFor(pairTimeout, "the pair votes again", func() bool {
		status := c.Nodes(f.Context())[0]
		if status.Err == nil {
			return true
		}
		if text, _, _ := strings.Cut(status.Err.Error(), " for another"); text != last {
			last = text
			f.Logf("%v after: %v", time.Since(start).Round(time.Millisecond), status.Err)
		}
		return false
	})
	took := time.Since(start)
	f.Logf("votes again %v after the failover, with a MaxTTL of %v", took.Round(time.Millisecond),
		maxTTL)
	if took < maxTTL+pairLag-100*time.Millisecond {
		f.Error("the pair voted too early")
	}
}

// A lock is held during two failovers. First the primary dies and the replica takes over. Then the
// sentinels promote the old primary again, while the connections stay open.
func TestLockSurvivesFailoverAndFailback(t *testing.T) {
	t.Parallel()
	long.Test(t)
	f := newPairFixture(t)
	a := f.sentinelClient(redlock.Config{}, f.Addrs()...)
	b := f.sentinelClient(redlock.Config{}, f.Addrs()...)
	f.warmUp(a)
	s := &contest{first: f.mustTryLock(a, "k")}
	first, second := f.pair.Servers[0], f.pair.Servers[1]
	f.waitFor(ttl, "the replica has the lock", func() bool {
		owner, _ := second.Do(t.Context(), "GET", "k")
		return owner != nil
	})
	// wantStillHeld lets the contender try for d.
	wantStillHeld := func(d time.Duration) {
		t.Helper()
		if s.contenderWins(f.fixture, b, d) {
			t.Error("the contender got the lock")
		}
		f.wantHeld(s.first)
	}
	wantStillHeld(ttl / 2)

	start := time.Now()
	f.must(first.Kill())
	wantStillHeld(ttl)
	f.awaitPrimary(second)
	wantStillHeld(ttl)
	f.must(first.StartEmpty()) // it is a primary until the sentinels make it a replica
	f.waitPairVotes(b, ttl, start)
	f.awaitFailoverReady()
	wantStillHeld(2 * ttl)

	_, err := f.pair.Sentinels[1].Do(t.Context(), "SENTINEL", "FAILOVER", PairName)
	f.must(err)
	start = time.Now()
	wantStillHeld(ttl)
	f.awaitPrimary(first)
	f.waitPairVotes(b, ttl, start)
	f.awaitFailoverReady()
	wantStillHeld(2 * ttl)

	// The pair's vote must count: with a plain node dead, there is no majority without it.
	f.must(f.Nodes[1].Kill())
	wantStillHeld(2 * ttl)
	f.unlock(s.first)
	next := f.lockWithin(4*ttl, b, "k")
	if next.Token() <= s.first.Token() {
		t.Errorf("token %d is not above the previous token %d", next.Token(), s.first.Token())
	}
	f.unlock(next)
}

// The lock is on a bare majority that includes the pair, and the promoted replica does not have it.
// Without the restart guard that gives two holders, which shows that the test can detect them.
func TestFailoverThatLosesALock(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for _, guard := range []bool{true, false} {
		t.Run(fmt.Sprintf("guard=%v", guard), func(t *testing.T) {
			t.Parallel()
			f := newPairFixture(t)
			// If the sentinels do not agree at once, a failover takes 20 s or more. Without the
			// guard, the lock must outlast that.
			ttl := time.Minute
			if guard {
				ttl = 15 * time.Second
			}
			cfg := redlock.Config{TTL: ttl, NodeTimeout: time.Second, DisableRestartGuard: !guard}
			proxies, err := f.NewProxies()
			f.must(err)
			a, b := f.sentinelClient(cfg, proxies.Addrs()...), f.sentinelClient(cfg, f.Addrs()...)
			f.warmUp(b)
			f.must(proxies[1].Cut())
			l := f.mustTryLock(a, "k", redlock.WithoutRenewal())
			replica := f.pair.Servers[1]
			f.waitFor(5*time.Second, "the replica has the lock", func() bool {
				owner, err := replica.Do(t.Context(), "GET", "k")
				return err == nil && owner != nil
			})
			for _, command := range [][]any{
				{"CONFIG", "SET", "replica-read-only", "no"},
				{"DEL", "k"}, // as if the key had not been replicated yet
			} {
				_, err := replica.Do(t.Context(), command...)
				f.must(err)
			}
			start := time.Now()
			f.must(f.pair.Servers[0].Kill())
			f.awaitPrimary(replica)
			second := f.lockWithin(90*time.Second, b, "k")
			both := min(l.Remaining(), second.Remaining())
			t.Logf("the contender got the lock %v after the primary died; overlap %v",
				time.Since(start).Round(time.Millisecond), max(both, 0))
			if (both > 0) == guard {
				t.Errorf("two holders: %v, with the guard on: %v", both > 0, guard)
			}
			if guard && second.Token() <= l.Token() {
				t.Errorf("token %d is not above the previous token %d", second.Token(), l.Token())
			}
			if guard {
				f.waitPairVotes(b, cfg.TTL, start)
			}
			f.unlock(second)
		})
	}
}
