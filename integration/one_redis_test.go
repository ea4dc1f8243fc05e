package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Tests of docs/redis.md: services that have only one Redis, in each of its setups.

// loggingClient is like admittedClient, but the client logs to the test's output. Its next request
// takes the direct path.
func (f *fixture) loggingClient(cfg redlock.Config) *redlock.Client {
	f.Helper()
	cfg.Logger = slog.New(slog.NewTextHandler(f.Output(), nil))
	cfg.Observer = observeDirect(&f.direct)
	c := f.admittedClient(cfg)
	f.waitForDirect(c)
	return c
}

// observeDirect returns an Observer that stores whether the last Unlock sent its own request.
func observeDirect(direct *atomic.Bool) *redlock.Observer {
	return &redlock.Observer{Freed: func(redlock.Event) {
		direct.Store(bytes.Contains(debug.Stack(), []byte("sendDirectly")))
	}}
}

// waitForDirect locks and unlocks with a loggingClient until the caller sends its own requests.
// That needs one round trip of less than a millisecond. The calls follow each other without a
// pause, because on a busy machine the first call after a pause is seldom so quick.
func (f *fixture) waitForDirect(c *redlock.Client) {
	f.Helper()
	f.waitFor(20*time.Second, "a lone caller takes the direct path", func() bool {
		for range 50 {
			l, err := c.TryLock(f.Context(), "direct")
			if err != nil || l.Unlock(f.Context()) != nil {
				return false
			}
			if f.direct.Load() {
				return true
			}
		}
		return false
	})
}

// wantOutage waits until c gets a lock again. At least minOutage must have passed since start.
func (f *fixture) wantOutage(c *redlock.Client, start time.Time, minOutage time.Duration) {
	f.Helper()
	f.unlock(f.lockWithin(minOutage+30*time.Second, c, "after the outage"))
	took := time.Since(start)
	f.Logf("locks again after %v", took.Round(time.Millisecond))
	if took < minOutage-100*time.Millisecond {
		f.Errorf("locks again after %v, want at least %v", took, minOutage)
	}
	f.waitForDirect(c)
}

// A held lock survives a restart if its key does.
func TestASingleRedisRestarts(t *testing.T) {
	t.Parallel()
	t.Run("with its data", func(t *testing.T) {
		t.Parallel()
		// A busy engine takes 10 s to start a container again.
		const ttl = 20 * time.Second
		f := newFixture(t, 1, WithConfig("save 3600 1")) // Redis's default
		c := f.loggingClient(redlock.Config{TTL: ttl})
		l, start := f.mustTryLock(c, "held"), time.Now()
		f.must(f.Nodes[0].Stop(), f.Nodes[0].Start())
		f.wantNodeErrors(c, "other", 1, "restarted or flushed")
		f.wantOutage(c, start, ttl)
		f.wantHeld(l)
		f.unlock(l)
	})
	t.Run("without its data", func(t *testing.T) {
		t.Parallel()
		f := newFixture(t, 1)
		c := f.loggingClient(redlock.Config{})
		l, start := f.mustTryLock(c, "held"), time.Now()
		f.must(f.Nodes[0].Kill(), f.Nodes[0].StartEmpty())
		f.wantOutage(c, start, ttl)
		f.wantLostWithin(time.Second, l)
	})
}

// If a tick was due before the restart was noticed, no replica can know whether it ran.
func TestTicksWhileASingleRedisRestarts(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 1)
	c := f.loggingClient(redlock.Config{})
	ran, skipped := make(chan schedule.Tick, 9), make(chan schedule.TickEvent, 9)
	s, err := schedule.New(c, schedule.WithObserver(&schedule.Observer{
		Skipped: func(e schedule.TickEvent) { skipped <- e }}))
	f.must(err)
	// addDueJob adds a job that is due in a moment, and waits until then.
	addDueJob := func(name string) {
		at := time.Now().Add(time.Second)
		_, err := s.Add(name, gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at)),
			func(_ context.Context, tick schedule.Tick) error { ran <- tick; return nil },
			schedule.WithGrace(15*time.Second))
		f.must(err)
		f.waitFor(5*time.Second, "the tick is due", func() bool { return time.Now().After(at) })
	}
	s.Start()
	f.must(f.Nodes[0].Kill())
	addDueJob("while it is down")
	f.must(f.Nodes[0].StartEmpty())
	f.wantNodeErrors(c, "other", 1, "restarted or flushed")
	addDueJob("while it is not voting")
	if tick := <-ran; tick.Job != "while it is not voting" {
		t.Errorf("%q ran", tick.Job)
	} else {
		t.Logf("%q ran %v late", tick.Job, time.Since(tick.At))
	}
	e := <-skipped
	// The tick is tried until its Grace ends, so the node can get the last try too late.
	ranOutOfTime := errors.Is(e.Err, schedule.ErrTickUndecided) ||
		errors.Is(e.Err, schedule.ErrTickTooLate)
	if e.Tick.Job != "while it is down" || !ranOutOfTime {
		t.Errorf("%q was skipped: %v", e.Tick.Job, e.Err)
	}
	f.must(s.Shutdown(t.Context()))
}

// pairLag is how much longer than MaxTTL the quarantine of a node with a Redis replica lasts.
const pairLag = 13 * time.Second

// withReplica starts a server with a Redis replica. Both use the network of a third container, so
// each can restart and still find the other.
func withReplica(t *testing.T, opts ...Option) (f *fixture, replica *Node) {
	t.Helper()
	const primaryPort, replicaPort = redisPort + 1, redisPort + 2
	owner := ForTest(t, 1, func(s *settings) { s.sharedPorts = []int{primaryPort, replicaPort} }).Nodes[0]
	at := func(port int, lines ...string) []Option {
		return append(opts[:len(opts):len(opts)], WithConfig(lines...),
			func(s *settings) { s.networkOwner, s.port = owner, port })
	}
	f = newFixture(t, 1, at(primaryPort)...)
	follows := fmt.Sprint("replicaof 127.0.0.1 ", primaryPort)
	replica = ForTest(t, 1, at(replicaPort, follows)...).Nodes[0]
	f.waitFor(time.Minute, "the replica answers, so that it counts", func() bool {
		f.sendToNodes(1, "SET", "something", "to answer")
		reply, err := f.Nodes[0].Do(t.Context(), "INFO", "replication")
		f.must(err)
		info, _ := reply.(string)
		return strings.Contains(info, "state=online") && !strings.Contains(info, "offset=0,")
	})
	return f, replica
}

// One address, with TLS and a password, always points to the current primary. CONFIG is denied.
func TestAManagedRedisFailsOver(t *testing.T) {
	t.Parallel()
	f, replica := withReplica(t, WithTLS(authority), WithConfig("tls-replication yes",
		"user default on >secret ~* &* +@all -config", "masterauth secret"))
	c := f.loggingClient(redlock.Config{Addrs: f.URLs("rediss", ":secret")})
	l := f.mustTryLock(c, "held")
	start := time.Now()
	_, err := replica.Do(t.Context(), "REPLICAOF", "NO", "ONE")
	f.must(err, f.Nodes[0].RedirectTo(replica))
	_, err = f.Nodes[0].Do(t.Context(), "REPLICAOF", "127.0.0.1", redisPort+2)
	f.must(err)
	f.wantLostWithin(2*ttl, l)
	f.wantOutage(c, start, ttl+pairLag)
}

// A self-managed primary with a Redis replica that is never promoted.
func TestAPrimaryWithAReplica(t *testing.T) {
	t.Parallel()
	long.Test(t)
	f, replica := withReplica(t, WithConfig("save 3600 1"))
	c := f.loggingClient(redlock.Config{})
	l := f.mustTryLock(c, "held")
	f.must(replica.Pause())
	start := time.Now()
	f.waitFor(time.Minute, "there are no votes without the replica", func() bool {
		l, err := c.TryLock(t.Context(), "k")
		if err == nil {
			f.unlock(l)
		}
		return err != nil && strings.Contains(err.Error(), "its Redis replica does not answer")
	})
	t.Logf("no votes %v after the replica froze", time.Since(start).Round(time.Millisecond))
	f.wantLostWithin(2*ttl, l)
	f.must(replica.Unpause())
	f.wantOutage(c, time.Now(), 0)
	l = f.mustTryLock(c, "held")
	start = time.Now()
	f.must(f.Nodes[0].Stop(), f.Nodes[0].Start())
	f.wantLostWithin(2*ttl, l)
	f.wantOutage(c, start, ttl+pairLag)
}

// The user may not call INFO. Scripts never call it, so a server that denies INFO only to scripts
// is not affected.
func TestARedisWithoutInfo(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 1, WithUser("user locks on >secret ~* &* +@all -config -info"))
	c := f.newClient(redlock.Config{Addrs: f.URLs("redis", "locks:secret")})
	got := f.wantRefused(c, "k", redlock.ErrNoQuorum).Error()
	if !strings.Contains(got, "allow INFO") {
		t.Errorf("got %q, want the advice to allow INFO", got)
	}
	denied, err := f.Nodes[0].Do(t.Context(), "ACL", "LOG")
	f.must(err)
	text := fmt.Sprint(denied)
	if !strings.Contains(text, "object info") || strings.Contains(text, "context lua") {
		t.Errorf("refused: %s; want INFO, and nothing in scripts", text)
	}
}

// The error must say what to change, because docs/redis.md does not repeat it.
func TestARedisClusterNeedsAHashTag(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 1, WithConfig("cluster-enabled yes"))
	f.sendToNodes(1, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
	got := f.wantRefused(f.newClient(redlock.Config{}), "report", redlock.ErrNoQuorum).Error()
	const want = `needs a hash tag in the key prefix. Set Prefix: "{myapp}:"`
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
}
