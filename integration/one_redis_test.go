package integration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Tests of docs/one-redis.md: services that have only one Redis, in each of its setups.

// loggingClient is like admittedClient, but the client logs to the test's output.
func (r *rig) lone(cfg redlock.Config) *redlock.Client {
	r.Helper()
	cfg.Logger = slog.New(slog.NewTextHandler(r.Output(), nil))
	return r.admitted(cfg)
}

// wantOutage waits until c gets a lock again. At least minOutage must have passed since start.
func (r *rig) costs(c *redlock.Client, began time.Time, least time.Duration) {
	r.Helper()
	r.free(r.takeWithin(least+30*time.Second, c, "after it"))
	took := time.Since(began)
	r.Logf("locks again after %v", took.Round(time.Millisecond))
	if took < least-100*time.Millisecond {
		r.Errorf("locks again after %v, want at least %v", took, least)
	}
}

// A held lock survives a restart if its key does.
func TestASingleRedisRestarts(t *testing.T) {
	t.Parallel()
	t.Run("with its data", func(t *testing.T) {
		t.Parallel()
		const ttl = 20 * time.Second             // a busy engine takes 10 s to start a container again
		r := on(t, 1, WithConfig("save 3600 1")) // Redis's default
		c := r.lone(redlock.Config{TTL: ttl})
		l, began := r.take(c, "held"), time.Now()
		r.must(r.Nodes[0].Stop(), r.Nodes[0].Start())
		r.says(c, "other", 1, "restarted or flushed")
		r.costs(c, began, ttl)
		r.held(l)
		r.free(l)
	})
	t.Run("without its data", func(t *testing.T) {
		t.Parallel()
		r := on(t, 1)
		c := r.lone(redlock.Config{})
		l, began := r.take(c, "held"), time.Now()
		r.must(r.Nodes[0].Kill(), r.Nodes[0].StartEmpty())
		r.costs(c, began, ttl)
		r.lostWithin(time.Second, l)
	})
}

// If a tick was due before the restart was noticed, no replica can know whether it ran.
func TestTicksWhileASingleRedisRestarts(t *testing.T) {
	t.Parallel()
	r := on(t, 1)
	c := r.lone(redlock.Config{})
	ran, skipped := make(chan schedule.Tick, 9), make(chan schedule.TickEvent, 9)
	s, err := schedule.New(c, schedule.WithObserver(&schedule.Observer{
		Skipped: func(e schedule.TickEvent) { skipped <- e }}))
	r.must(err)
	// addDueJob adds a job that is due in a moment, and waits until then.
	soon := func(name string) {
		at := time.Now().Add(time.Second)
		_, err := s.Add(name, gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at)),
			func(_ context.Context, tick schedule.Tick) error { ran <- tick; return nil },
			schedule.WithGrace(15*time.Second))
		r.must(err)
		r.within(5*time.Second, "the tick is due", func() bool { return time.Now().After(at) })
	}
	s.Start()
	r.must(r.Nodes[0].Kill())
	soon("while it is down")
	r.must(r.Nodes[0].StartEmpty())
	r.says(c, "other", 1, "restarted or flushed")
	soon("while it gives no vote")
	if tick := <-ran; tick.Job != "while it gives no vote" {
		t.Errorf("%q ran", tick.Job)
	} else {
		t.Logf("%q ran %v late", tick.Job, time.Since(tick.At))
	}
	e := <-skipped
	if e.Tick.Job != "while it is down" || !errors.Is(e.Err, schedule.ErrTickUndecided) {
		t.Errorf("%q was skipped: %v", e.Tick.Job, e.Err)
	}
	r.must(s.Shutdown(t.Context()))
}

// withReplica starts a server with a Redis replica. Both use the network of a third container, so
// each can restart and still find the other.
func withReplica(t *testing.T, opts ...Option) (r *rig, replica *Node) {
	t.Helper()
	const first, second = redisPort + 1, redisPort + 2
	lender := ForTest(t, 1, func(s *settings) { s.lent = []int{first, second} }).Nodes[0]
	at := func(port int, lines ...string) []Option {
		return append(opts[:len(opts):len(opts)], WithConfig(lines...),
			func(s *settings) { s.lender, s.port = lender, port })
	}
	r = on(t, 1, at(first)...)
	follows := fmt.Sprint("replicaof 127.0.0.1 ", first)
	replica = ForTest(t, 1, at(second, follows)...).Nodes[0]
	r.within(time.Minute, "the replica answers, so that it counts", func() bool {
		r.do(1, "SET", "something", "to answer")
		answer, err := r.Nodes[0].Do(t.Context(), "INFO", "replication")
		r.must(err)
		info, _ := answer.(string)
		return strings.Contains(info, "state=online") && !strings.Contains(info, "offset=0,")
	})
	return r, replica
}

// One address, with TLS and a password, always points to the current primary. CONFIG is denied.
func TestAManagedRedisFailsOver(t *testing.T) {
	t.Parallel()
	r, replica := withReplica(t, WithTLS(authority), WithConfig("tls-replication yes",
		"user default on >secret ~* &* +@all -config", "masterauth secret"))
	c := r.lone(redlock.Config{Addrs: r.URLs("rediss", ":secret")})
	l := r.take(c, "held")
	began := time.Now()
	_, err := replica.Do(t.Context(), "REPLICAOF", "NO", "ONE")
	r.must(err, r.Nodes[0].LeadTo(replica))
	_, err = r.Nodes[0].Do(t.Context(), "REPLICAOF", "127.0.0.1", redisPort+2)
	r.must(err)
	r.lostWithin(2*ttl, l)
	r.costs(c, began, ttl+pairLag)
}

// A self-managed primary with a Redis replica that is never promoted.
func TestAPrimaryWithAReplica(t *testing.T) {
	t.Parallel()
	r, replica := withReplica(t, WithConfig("save 3600 1"))
	c := r.lone(redlock.Config{})
	l := r.take(c, "held")
	r.must(replica.Pause())
	began := time.Now()
	r.within(time.Minute, "there are no votes without the replica", func() bool {
		l, err := c.TryLock(t.Context(), "k")
		if err == nil {
			r.free(l)
		}
		return err != nil && strings.Contains(err.Error(), "its Redis replica does not answer")
	})
	t.Logf("no votes %v after the replica froze", time.Since(began).Round(time.Millisecond))
	r.lostWithin(2*ttl, l)
	r.must(replica.Unpause())
	r.costs(c, time.Now(), 0)
	l = r.take(c, "held")
	began = time.Now()
	r.must(r.Nodes[0].Stop(), r.Nodes[0].Start())
	r.lostWithin(2*ttl, l)
	r.costs(c, began, ttl+pairLag)
}

func TestSentinelWithOnePair(t *testing.T) {
	t.Parallel()
	r := &pairRig{rig: on(t, 0), pair: PairForTest(t)}
	exercise(t, r.pair.all())
	c := r.user(redlock.Config{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
	r.admit(c)
	sentinel := []string{r.pair.Sentinels[0].Addr()}
	r.says(r.open(redlock.Config{Addrs: sentinel}), "k", 1, "it is a sentinel, not a node")
	l := r.take(c, "held")
	began := time.Now()
	r.must(r.pair.Servers[0].Kill())
	r.lostWithin(2*ttl, l)
	r.costs(c, began, ttl+pairLag)
}

// The user may not call INFO. Scripts never call it, so a server that denies INFO only to scripts
// is not affected.
func TestARedisWithoutInfo(t *testing.T) {
	t.Parallel()
	r := on(t, 1, WithUser("user locks on >secret ~* &* +@all -config -info"))
	c := r.open(redlock.Config{Addrs: r.URLs("redis", "locks:secret")})
	r.free(r.take(c, "k")) // without a quarantine
	if n := c.Nodes(t.Context())[0]; !n.GuardOff {
		t.Errorf("the restart guard is on: %+v", n)
	}
	denied, err := r.Nodes[0].Do(t.Context(), "ACL", "LOG")
	r.must(err)
	text := fmt.Sprint(denied)
	if !strings.Contains(text, "object info") || strings.Contains(text, "context lua") {
		t.Errorf("refused: %s; want INFO, and nothing in scripts", text)
	}
}

// The error must be the one that docs/one-redis.md shows.
func TestARedisClusterIsRefused(t *testing.T) {
	t.Parallel()
	r := on(t, 1, WithConfig("cluster-enabled yes"))
	r.do(1, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
	got := r.refused(r.open(redlock.Config{}), "report", redlock.ErrNoQuorum).Error()
	page, err := os.ReadFile("../docs/one-redis.md")
	r.must(err)
	text := strings.ReplaceAll(got, r.Addrs()[0], "redis:6379")
	if !strings.Contains(string(page), text) {
		t.Errorf("docs/one-redis.md does not show %q", text)
	}
}
