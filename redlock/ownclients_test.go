package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// clientOn returns a client for the given go-redis clients, which tolerates a busy machine.
func clientOn(t *testing.T, logs *logBuffer, entries ...redis.UniversalClient) *redlock.Client {
	t.Helper()
	for _, entry := range entries {
		t.Cleanup(func() { entry.Close() })
	}
	c, err := newClient(t, redlock.Config{Redis: entries, Prefix: "{app}:", TTL: time.Minute,
		NodeTimeout: 15 * time.Second, Logger: logs.logger()})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func noWork(context.Context, *redlock.Lock) error { return nil }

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
		c := clientOn(t, new(logBuffer), entries...)
		entries[0].Close()
		wantErr(t, c.Do(t.Context(), "k", noWork))
		entries[2].Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := c.Lock(ctx, "k")
		wantErr(t, err, redlock.ErrClosed, redlock.ErrNoQuorum)
		if !contains(fmt.Sprint(err), "Redis[2], Redis[0]: the go-redis client is closed") {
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
	c := clientOn(t, new(logBuffer), redis.NewClient(&redis.Options{Addr: mini.Addr(),
		Dialer: func(_ context.Context, network, addr string) (net.Conn, error) {
			conn, err := net.Dial(network, addr)
			return lossyConn{conn, lose}, err
		}}))
	wantErr(t, c.Do(t.Context(), "k", func(context.Context, *redlock.Lock) error {
		mini.FastForward(2 * time.Minute)
		return nil
	}), redlock.ErrLost)
	wantErr(t, c.Do(t.Context(), "k", func(context.Context, *redlock.Lock) error {
		lose.Store(true)
		return nil
	}))
	if lose.Load() {
		t.Error("no reply was lost")
	}
}

func TestMiniredisGetsNoSubscriptionBreakerOrWarning(t *testing.T) {
	t.Parallel()
	var logs logBuffer
	mini := miniredis.RunT(t)
	rdb := redis.NewClient(&redis.Options{Addr: mini.Addr()})
	c := clientOn(t, &logs, rdb)
	wantErr(t, c.Do(t.Context(), "k", noWork))
	if channels := mini.PubSubChannels(""); len(channels) > 0 {
		t.Errorf("subscribed to %q", channels)
	}
	mini.Close()
	if err := c.TryDo(t.Context(), "down", noWork); !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("got %v, want ErrNoQuorum", err)
	}
	if text := logs.String(); text != "" { // an open circuit breaker is a warning too
		t.Errorf("got warnings: %s", text)
	}
}
