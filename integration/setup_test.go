package integration

import (
	"crypto/tls"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with different node setups: the number of nodes, persistence, and authentication.

// basicScenario must pass with every setup.
//
// leandromoreira/redlock-rb #60, #129: if a minority was down, locking failed or was slow.
func (f *fixture) basicScenario(a, b *redlock.Client) {
	f.Helper()
	f.useWholeAPI(a, b)
	s := f.startContest(a, "k")
	minority := (len(f.Nodes) - 1) / 2
	each(f, minority, f.Nodes, (*Node).Kill)
	if s.contenderWins(f, b, ttl) {
		f.Error("the contender got the lock")
	}
	f.wantHeld(s.first)
	each(f, minority, f.Nodes, (*Node).Start)
	f.wantHeld(s.first)
	f.unlock(s.first)
	next := f.lockWithin(2*ttl, b, "k")
	if next.Token() <= s.first.Token() {
		f.Errorf("token %d is not above the previous token %d", next.Token(), s.first.Token())
	}
	f.unlock(next)
	f.waitKeyGone(2*ttl, "k")
}

func TestNodesByNumberAndPersistence(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for _, count := range []int{1, 3, 5} {
		for name, option := range map[string]Option{
			"none": WithConfig(), "AOF always": persistent,
			"AOF everysec": WithConfig("appendonly yes", "appendfsync everysec"),
			"RDB":          WithConfig("save 1 1"),
		} {
			t.Run(fmt.Sprintf("nodes=%d/persistence=%s", count, name), func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, count, option)
				f.basicScenario(f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{}))
			})
		}
	}
}

func TestNodesWithTLS(t *testing.T) {
	t.Parallel()
	t.Run("rediss addresses", func(t *testing.T) {
		t.Parallel()
		f := newFixture(t, 3, WithTLS(authority), WithPassword("secret"))
		cfg := redlock.Config{Addrs: f.URLs("rediss", ":secret")}
		f.basicScenario(f.admittedClient(cfg), f.newClient(cfg))
	})
	t.Run("user-supplied clients", func(t *testing.T) {
		t.Parallel()
		own, err := NewAuthority() // not trusted by this process
		if err != nil {
			t.Fatal(err)
		}
		f := newFixture(t, 3, WithTLS(own))
		clients := func(config *tls.Config) (clients []redis.UniversalClient) {
			for _, addr := range f.Addrs() {
				c := redis.NewClient(&redis.Options{Addr: addr, TLSConfig: config})
				t.Cleanup(func() { c.Close() })
				clients = append(clients, c)
			}
			return clients
		}
		a := f.admittedClient(redlock.Config{Redis: clients(own.ClientConfig())})
		f.basicScenario(a, f.newClient(redlock.Config{Redis: clients(own.ClientConfig())}))
		l := f.mustTryLock(a, "held")
		// A client that cannot connect gets ErrNoQuorum, and not ErrHeld.
		untrusting := f.newClient(redlock.Config{Addrs: f.URLs("rediss", "")})
		f.wantNodeErrors(untrusting, "held", 2, "certificate")
		plain := f.newClient(redlock.Config{NodeTimeout: 500 * time.Millisecond})
		f.wantRefused(plain, "held", redlock.ErrNoQuorum)
		f.unlock(l)
	})
}
