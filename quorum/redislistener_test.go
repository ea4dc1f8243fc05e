package quorum_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A pubsubServer simulates the subscription side of a node in virtual time.
type pubsubServer struct {
	connectTime time.Duration // how long it takes to connect
	dropped     atomic.Bool   // existing connections silently drop all data

	mu    sync.Mutex // guards dials
	dials int
}

// dial is for redis.Options.Dialer.
func (s *pubsubServer) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	select {
	case <-time.After(s.connectTime):
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	s.mu.Lock()
	s.dials++
	s.mu.Unlock()
	s.dropped.Store(false)
	near, far := net.Pipe()
	go s.serve(far, s.dials)
	return near, nil
}

func (s *pubsubServer) serve(conn net.Conn, number int) {
	defer conn.Close()
	for r := bufio.NewReader(conn); ; {
		name, err := readCommand(r)
		if err != nil {
			return
		}
		s.mu.Lock()
		lost := s.dropped.Load() || number != s.dials
		s.mu.Unlock()
		answer := "+OK\r\n"
		switch name {
		case "hello":
			answer = "-ERR unknown command 'HELLO'\r\n"
		case "subscribe":
			answer = "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
		case "ping":
			answer = "*2\r\n$4\r\npong\r\n$0\r\n\r\n"
		}
		if !lost {
			io.WriteString(conn, answer)
		}
	}
}

// withSubscription runs f in virtual time, with a subscription to s. events returns the kinds of
// the events since its previous call.
func withSubscription(
	t *testing.T, s *pubsubServer, connect time.Duration, f func(events func() []redisnode.EventKind),
) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", Dialer: s.dial, DialerRetries: 1,
			DisableIdentity: true, Protocol: 2, MaintNotificationsConfig: &maintnotifications.Config{
				Mode: maintnotifications.ModeDisabled}})
		defer client.Close()
		var mu sync.Mutex
		var kinds []redisnode.EventKind
		l := goredis.WrapWithTimeouts(client, "a:1", timeout, connect).Listen(func(h redisnode.Event) {
			mu.Lock()
			defer mu.Unlock()
			kinds = append(kinds, h.Kind)
		})
		defer l.Close()
		l.Subscribe("a")
		f(func() []redisnode.EventKind {
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			defer func() { kinds = nil }()
			return kinds
		})
	})
}

func wantEvents(t *testing.T, when string, got []redisnode.EventKind, want ...redisnode.EventKind) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got events %v, want %v", when, got, want)
	}
}

// A gateway or NAT that drops a connection sends no reset.
func TestSilentSubscriptionReconnects(t *testing.T) {
	t.Parallel()
	s := &pubsubServer{}
	withSubscription(t, s, time.Second, func(events func() []redisnode.EventKind) {
		wantEvents(t, "at the beginning", events(), redisnode.Subscribed)
		time.Sleep(time.Hour)
		wantEvents(t, "after an hour without messages", events())
		for range 3 {
			s.dropped.Store(true)
			time.Sleep(10 * time.Second)
			wantEvents(t, "10 s after the connection went silent", events(), redisnode.Broken,
				redisnode.Subscribed)
			time.Sleep(time.Minute)
			wantEvents(t, "a minute later", events())
		}
	})
}

func TestASubscriptionMayTakeLongerToConnectThanToAnswer(t *testing.T) {
	t.Parallel()
	// Avoid whole seconds. A ping at the exact time of the read timeout can block on a go-redis
	// mutex during the dial, and then virtual time stops.
	for _, slow := range []time.Duration{timeout + time.Second, timeout + 20*time.Second} {
		t.Run(fmt.Sprint(slow), func(t *testing.T) {
			t.Parallel()
			s := &pubsubServer{connectTime: slow}
			withSubscription(t, s, slow+time.Second, func(events func() []redisnode.EventKind) {
				time.Sleep(slow)
				wantEvents(t, "at the beginning", events(), redisnode.Subscribed)
				s.dropped.Store(true)
				time.Sleep(2*slow + 20*time.Second)
				wantEvents(t, "after a silence", events(), redisnode.Broken, redisnode.Subscribed)
			})
		})
	}
}
