package servertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// clientOn returns a client for the given go-redis clients, which tolerates a busy machine.
func clientOn(
	t *testing.T, logs *fixture.LogBuffer, entries ...redis.UniversalClient,
) *redlock.Client {
	t.Helper()
	for _, entry := range entries {
		t.Cleanup(func() { entry.Close() })
	}
	c, err := fixture.NewClient(t, redlock.Config{Redis: entries, Prefix: "{app}:", TTL: time.Minute,
		NodeTimeout: 15 * time.Second, Logger: logs.Logger()})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestLockEndsWhenAMajorityOfOwnClientsIsClosed(t *testing.T) {
	t.Parallel()
	for _, closedBeforeNew := range []bool{false, true} {
		var entries []redis.UniversalClient
		for i := range 3 {
			entries = append(entries, redis.NewUniversalClient(&redis.UniversalOptions{
				Addrs: []string{miniredis.RunT(t).Addr()}, IsClusterMode: i == 0}))
		}
		if closedBeforeNew {
			entries[0].Close()
		}
		c := clientOn(t, new(fixture.LogBuffer), entries...)
		entries[0].Close()
		fixture.WantErr(t, c.Do(t.Context(), "k", fixture.WorkFor(0)))
		entries[2].Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := c.Lock(ctx, "k")
		fixture.WantErr(t, err, redlock.ErrClosed, redlock.ErrNoQuorum)
		if !strings.Contains(fmt.Sprint(err), "Redis[2], Redis[0]: the go-redis client is closed") {
			t.Errorf("got %v, want the closed entries", err)
		}
	}
}

// A lossyConn loses the next reply when lose is set.
type lossyConn struct {
	net.Conn
	lose *atomic.Bool
}

func (c lossyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.lose.Swap(false) {
		return 0, io.EOF
	}
	return n, err
}

func TestAReleaseThatGoRedisRepeatsIsNoLoss(t *testing.T) {
	t.Parallel()
	mini, lose := miniredis.RunT(t), new(atomic.Bool)
	c := clientOn(t, new(fixture.LogBuffer), redis.NewClient(&redis.Options{Addr: mini.Addr(),
		Dialer: func(_ context.Context, network, addr string) (net.Conn, error) {
			conn, err := net.Dial(network, addr)
			return lossyConn{conn, lose}, err
		}}))
	fixture.WantErr(t, c.Do(t.Context(), "k", func(context.Context, *redlock.Lock) error {
		mini.FastForward(2 * time.Minute)
		return nil
	}), redlock.ErrLost)
	fixture.WantErr(t, c.Do(t.Context(), "k", func(context.Context, *redlock.Lock) error {
		lose.Store(true)
		return nil
	}))
	if lose.Load() {
		t.Error("no reply was lost")
	}
}

func TestMiniredisGetsNoSubscriptionBreakerOrWarning(t *testing.T) {
	t.Parallel()
	var logs fixture.LogBuffer
	mini := miniredis.RunT(t)
	rdb := redis.NewClient(&redis.Options{Addr: mini.Addr()})
	c := clientOn(t, &logs, rdb)
	fixture.WantErr(t, c.Do(t.Context(), "k", fixture.WorkFor(0)))
	if channels := mini.PubSubChannels(""); len(channels) > 0 {
		t.Errorf("subscribed to %q", channels)
	}
	mini.Close()
	if err := c.TryDo(t.Context(), "down", fixture.WorkFor(0)); !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("got %v, want ErrNoQuorum", err)
	}
	if text := logs.String(); text != "" { // an open circuit breaker is a warning too
		t.Errorf("got warnings: %s", text)
	}
}

// A spanHook counts the pipelines about the lock "traced", by the span in their context.
type spanHook struct {
	mu    sync.Mutex
	spans map[any]int
}

type spanKey struct{}

func (*spanHook) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (*spanHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (h *spanHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if strings.Contains(cmds[0].String(), "traced") {
			h.mu.Lock()
			h.spans[ctx.Value(spanKey{})]++
			h.mu.Unlock()
		}
		return next(ctx, cmds)
	}
}

func TestHooksGetTheValuesOfALoneCaller(t *testing.T) {
	t.Parallel()
	hook := &spanHook{spans: make(map[any]int)}
	rdb := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr()})
	rdb.AddHook(hook)
	c := clientOn(t, new(fixture.LogBuffer), rdb)
	in := func(span string) context.Context { return context.WithValue(t.Context(), spanKey{}, span) }
	l, err := c.Lock(in("lock"), "traced", redlock.WithoutRenewal())
	fixture.WantErr(t, err)
	fixture.WantErr(t, l.Extend(in("extend")))
	_, err = c.Inspect(in("inspect"), "traced")
	fixture.WantErr(t, err)
	ended, cancel := context.WithCancel(in("unlock"))
	cancel()
	fixture.WantErr(t, l.Unlock(ended))
	hook.mu.Lock()
	defer hook.mu.Unlock()
	if len(hook.spans) != 4 || hook.spans[nil] > 0 {
		t.Errorf("got pipelines by span %v, want some for each of four calls, and no others", hook.spans)
	}
}

// A test may close its miniredis as soon as New has returned. The usual fake of Sentinel panics if
// it is asked after that.
func TestTheListsAreNotCheckedOnATestServer(t *testing.T) {
	t.Parallel()
	mini := miniredis.RunT(t)
	rdb := redis.NewClient(&redis.Options{Addr: mini.Addr()})
	t.Cleanup(func() { rdb.Close() })
	var sections atomic.Int32
	mini.Server().SetPreHook(func(_ *server.Peer, command string, args ...string) bool {
		if command == "INFO" && slices.Contains(args, "replication") {
			sections.Add(1)
		}
		return false
	})
	c, err := fixture.NewClient(t,
		redlock.Config{Redis: []redis.UniversalClient{rdb}, TTL: time.Minute,
			NodeTimeout: 15 * time.Second})
	fixture.WantErr(t, err)
	_, err = c.TryLock(t.Context(), "report") // waits for any check of the lists that has begun
	fixture.WantErr(t, err)
	if n := sections.Load(); n != 1 {
		t.Errorf("got %d requests for INFO replication, want only that of New", n)
	}
}

func TestOnlySentinelsClusterClientNeedsNoHashTag(t *testing.T) {
	t.Parallel()
	primary, sentinel := miniredis.RunT(t), miniredis.RunT(t)
	fixture.WantErr(t, primary.Set("report", "another library"))
	fixture.WantErr(t,
		sentinel.Server().Register("SENTINEL", func(peer *server.Peer, _ string, args []string) {
			if args[0] == "get-master-addr-by-name" {
				peer.WriteStrings([]string{primary.Host(), primary.Port()})
			} else {
				peer.WriteLen(0)
			}
		}))
	// Close does not stop this client's subscription to the sentinel. It would keep dialing the port,
	// which a server of another test may have by then.
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if t.Context().Err() != nil {
			return nil, redis.ErrClosed
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	failover := redis.NewFailoverClusterClient(&redis.FailoverOptions{MasterName: "main",
		SentinelAddrs: []string{sentinel.Addr()}, Dialer: dial})
	sharded := redis.NewClusterClient(&redis.ClusterOptions{
		ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) { return nil, nil }})
	for rdb, want := range map[*redis.ClusterClient]error{
		failover: redlock.ErrHeld, sharded: redlock.ErrInvalid,
	} {
		t.Cleanup(func() { rdb.Close() })
		c, err := fixture.NewClient(t,
			redlock.Config{Redis: []redis.UniversalClient{rdb}, TTL: time.Minute,
				NodeTimeout: 15 * time.Second})
		if err == nil {
			_, err = c.TryLock(t.Context(), "report")
		}
		fixture.WantErr(t, err, want)
	}
}
