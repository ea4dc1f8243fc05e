package servertest

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/relay"
	"github.com/quorumlock/quorumlock/redlock"
)

// A gateway is a proxy in front of a node, like a sidecar. It accepts connections immediately, and
// connects to the node after a delay. Traffic on an established connection is not delayed.
type gateway struct {
	to   string
	slow time.Duration

	mu    sync.Mutex // guards conns
	conns []*gatewayConn
}

type gatewayConn struct {
	net.Conn
	dropped atomic.Bool // traffic is silently dropped
}

// gateways starts a gateway in front of each node of the fixture.
func (f *realFixture) gateways(slow time.Duration) (all []*gateway, addrs []string) {
	f.Helper()
	for _, to := range f.servers.Addrs() {
		g := &gateway{to: to, slow: slow}
		addr, _ := relay.Start(f.T, g.route)
		all, addrs = append(all, g), append(addrs, addr)
	}
	return all, addrs
}

func (g *gateway) route(client net.Conn) relay.Route {
	time.Sleep(g.slow)
	c := &gatewayConn{Conn: client}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.conns = append(g.conns, c)
	return relay.Route{Network: "tcp", Addr: g.to, Requests: c.filter, Replies: c.filter}
}

func (c *gatewayConn) filter(data []byte) []byte {
	if c.dropped.Load() {
		return nil
	}
	return data
}

// cut closes all connections.
func (g *gateway) cut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.conns {
		c.Close()
	}
	g.conns = nil
}

// blackhole silently drops all traffic on the existing connections. New connections work.
func (g *gateway) blackhole() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.conns {
		c.dropped.Store(true)
	}
}

// slowConnectConfig is for nodes that answer quickly but are slow to connect.
var slowConnectConfig = redlock.Config{NodeTimeout: 250 * time.Millisecond}

// retryLock calls TryLock until it succeeds.
func (f *realFixture) retryLock(c *redlock.Client, name string) *redlock.Lock {
	f.Helper()
	var l *redlock.Lock
	waitUntil(f.T, "TryLock succeeds", func() (won bool) {
		var err error
		l, err = c.TryLock(f.Context(), name)
		return err == nil
	})
	return l
}

func TestConnectingMayTakeLongerThanAnAnswer(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	gates, addrs := f.gateways(700 * time.Millisecond) // longer than a TryLock
	f.admitted(redlock.Config{})
	cfg := slowConnectConfig
	cfg.Addrs, cfg.RenewEvery, cfg.ConnectTimeout = addrs, time.Second, time.Minute
	for _, g := range gates {
		g.mu.Lock() // no connection completes, however late TryLock is called
	}
	openGates := sync.OnceFunc(func() {
		for _, g := range gates {
			g.mu.Unlock()
		}
	})
	defer openGates()
	c := f.open(cfg)
	// A single error may lack the cause, because on a busy machine its request may never be sent.
	waitUntil(t, "the error says that the nodes are still connecting", func() bool {
		_, err := c.TryLock(t.Context(), "first")
		fixture.WantErr(t, err, redlock.ErrNoQuorum)
		return strings.Contains(fmt.Sprint(err), "still connecting for")
	})
	openGates()
	l := f.retryLock(c, "report")

	for _, g := range gates {
		g.cut()
	}
	until := l.Until()
	waitUntil(t, "the lock is renewed after its connections were closed, or lost", func() bool {
		return l.Until().After(until) || l.Context().Err() != nil
	})
	if err := context.Cause(l.Context()); err != nil {
		t.Errorf("the lock was lost with its connections: %v", err)
	}
	f.mustUnlock(l)
}

// Connecting takes longer than a TryLock. NodeTimeout must still cover an answer on a busy machine:
// with strict contexts each late answer closes its connection, and the client starts over.
func TestUserClientsMayConnectSlowly(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	_, addrs := f.gateways(2800 * time.Millisecond)
	f.admitted(redlock.Config{})
	for name, strict := range map[string]bool{"default options": false, "strict contexts": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := redlock.Config{NodeTimeout: time.Second}
			for _, addr := range addrs {
				client := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: strict})
				t.Cleanup(func() { client.Close() })
				cfg.Redis = append(cfg.Redis, client)
			}
			f := &realFixture{T: t, servers: f.servers}
			f.mustUnlock(f.retryLock(f.open(cfg), name))
		})
	}
}

// Gateways drop their state for idle connections, and then silently discard the traffic on them.
func TestTheFirstTryLockAfterAnIdleTimeSucceeds(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	gates, addrs := f.gateways(0)
	f.admitted(redlock.Config{})
	cfg := slowConnectConfig
	cfg.Addrs, cfg.NodeTimeout = addrs, time.Second
	c := f.open(cfg)
	// On a busy machine a try can still fail: a node answers late, or a connection that was still
	// being made is also dropped. Without the client's retry, every try fails.
	for range 2 {
		waitUntil(t, "the first try on dropped connections succeeds", func() bool {
			f.mustUnlock(f.retryLock(c, rand.Text()))
			for _, g := range gates {
				g.blackhole()
			}
			_, err := c.TryLock(t.Context(), rand.Text())
			t.Logf("TryLock: %v", err)
			return err == nil
		})
	}
}

// The requests of this lock expire long before NodeTimeout.
func TestAShortLockOutlastsDroppedConnections(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	gates, addrs := f.gateways(0)
	c := f.admitted(redlock.Config{Addrs: addrs, TTL: 10 * time.Minute})
	waitUntil(t, "the client has spare connections", func() bool {
		var calls sync.WaitGroup
		for range 16 {
			calls.Go(func() { c.Nodes(t.Context()) })
		}
		calls.Wait()
		return strings.Count(fmt.Sprint(f.do(upTo(1), "CLIENT", "LIST")), "\n") > 12
	})
	const ttl = 8 * time.Second
	f.must(c.Do(t.Context(), "k", func(ctx context.Context, _ *redlock.Lock) error {
		gates[0].blackhole()
		select {
		case <-ctx.Done():
		case <-time.After(ttl):
		}
		return nil
	}, redlock.WithTTL(ttl)))
}

// The waiter must restore both of its subscriptions. On its timer alone, it would ask again only
// after up to 10 s.
func TestWaiterResubscribesAfterAGatewayDropsItsConnections(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	gates, addrs := f.gateways(0)
	held := f.mustLock(f.admitted(redlock.Config{}), "report")
	waiting := f.open(redlock.Config{Addrs: addrs, NodeTimeout: time.Second})
	got := make(chan error, 1)
	go func() {
		_, err := waiting.Lock(t.Context(), "report")
		got <- err
	}()
	listeners := func() []string { // includes the holder's health check
		return regexp.MustCompile(`\bid=\d+`).FindAllString(
			fmt.Sprint(f.do([]int{0}, "CLIENT", "LIST", "TYPE", "pubsub")), -1)
	}
	waitUntil(t, "the waiter subscribes", func() bool { return len(listeners()) == 3 })
	before := listeners()
	gates[0].blackhole()
	forgotten := time.Now()
	waitUntil(t, "the waiter subscribes again", func() bool {
		now := listeners()
		left := slices.DeleteFunc(slices.Clone(now),
			func(id string) bool { return !slices.Contains(before, id) })
		return len(now) == 3 && len(left) == 1
	})
	t.Logf("resubscribed after %v", time.Since(forgotten).Round(time.Millisecond))
	f.mustUnlock(held)
	f.must(<-got)
}

// A frozen node, or one behind a gateway, accepts connections and never replies. Close must end
// such connections without waiting for ConnectTimeout.
func TestCloseAbortsPendingConnections(t *testing.T) {
	t.Parallel()
	node, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	c, err := redlock.New(redlock.Config{Addrs: []string{node.Addr().String()},
		ConnectTimeout: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.TryLock(t.Context(), "k")
	fixture.WantErr(t, err, redlock.ErrNoQuorum)
	conn, err := node.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Errorf("the connection is still open after Close: %v", err)
	}
}

// A node without TLS does not reject a TLS handshake but waits for more input, so the client sees
// only a timeout.
func TestTLSAddressOfPlainNodeIsExplained(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	// TryLock times out before the connection does, so it must report the error of an earlier
	// connection.
	c := f.open(redlock.Config{Addrs: []string{"rediss://" + f.servers.Addrs()[0]},
		NodeTimeout: 250 * time.Millisecond, ConnectTimeout: 2 * time.Second})
	named := func() bool {
		_, err := c.TryLock(t.Context(), "report")
		return strings.Contains(fmt.Sprint(err), "its address begins with redis://")
	}
	waitUntil(t, "the error suggests the right address", named)
	// A single error may lack the advice, because on a busy machine its request may never be sent.
	for range 3 {
		waitUntil(t, "a later error says it, too", named)
	}
}

// A reusedContext stands for a *gin.Context, which must not be read after its handler has returned.
type reusedContext struct {
	context.Context
	returned, readLate atomic.Bool
}

func (c *reusedContext) Value(any) any {
	if c.returned.Load() {
		c.readLate.Store(true)
	}
	return nil
}

func TestASlowNodeDoesNotReadTheContextAfterTheCall(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	for _, prefix := range []string{"shop:", "{shop}:"} {
		cfg := realclient.Config(prefix, realTTL, f.servers.Addrs()...)
		cfg.NodeTimeout = 0 // or reads would wait that long for the slow node
		c := realclient.Admitted(t, cfg)
		f.do(upTo(1), "SCRIPT", "FLUSH") // so that each request needs a second pipeline
		f.must(f.servers[0].Freeze())
		ctx := &reusedContext{Context: context.Background()}
		f.must(c.Do(ctx, "k", func(_ context.Context, l *redlock.Lock) error { return l.Extend(ctx) }))
		_, err := c.Inspect(ctx, "k")
		c.Nodes(ctx)
		ctx.returned.Store(true)
		f.must(err, f.servers[0].Thaw(), c.Close())
		if ctx.readLate.Load() {
			t.Errorf("with the prefix %q, the context was read after the calls had returned", prefix)
		}
	}
}
