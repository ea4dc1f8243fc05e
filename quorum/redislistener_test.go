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

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum"
)

// A station is a node as a subscription sees it, for virtual time.
type station struct {
	slow      time.Duration // how long it takes to connect
	forgotten atomic.Bool   // of the connections that there are: what comes is lost, and nobody is told

	mu    sync.Mutex // guards dials
	dials int
}

// dial is for redis.Options.Dialer.
func (s *station) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	select {
	case <-time.After(s.slow):
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	s.mu.Lock()
	s.dials++
	s.mu.Unlock()
	s.forgotten.Store(false)
	near, far := net.Pipe()
	go s.serve(far, s.dials)
	return near, nil
}

func (s *station) serve(conn net.Conn, number int) {
	defer conn.Close()
	for r := bufio.NewReader(conn); ; {
		name, err := readCommand(r)
		if err != nil {
			return
		}
		s.mu.Lock()
		lost := s.forgotten.Load() || number != s.dials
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

// subscribed runs f in virtual time, with a subscription at the station. news returns the kinds of what
// was heard since it was last called.
func subscribed(
	t *testing.T, s *station, connect time.Duration, f func(news func() []quorum.HeardKind),
) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", Dialer: s.dial, DialerRetries: 1,
			DisableIdentity: true, Protocol: 2, MaintNotificationsConfig: &maintnotifications.Config{
				Mode: maintnotifications.ModeDisabled}})
		defer client.Close()
		var mu sync.Mutex
		var heard []quorum.HeardKind
		l := redisnode.WrapWithin(client, "a:1", timeout, connect).Listen(func(h quorum.Heard) {
			mu.Lock()
			defer mu.Unlock()
			heard = append(heard, h.Kind)
		})
		defer l.Close()
		l.Subscribe("a")
		f(func() []quorum.HeardKind {
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			defer func() { heard = nil }()
			return heard
		})
	})
}

func wantHeard(t *testing.T, when string, got []quorum.HeardKind, want ...quorum.HeardKind) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: heard %v, want %v", when, got, want)
	}
}

// A gateway or a NAT that forgot a connection sends no reset.
func TestASubscriptionThatDoesNotAnswerIsMadeAnew(t *testing.T) {
	t.Parallel()
	s := &station{}
	subscribed(t, s, time.Second, func(news func() []quorum.HeardKind) {
		wantHeard(t, "at the beginning", news(), quorum.Subscribed)
		time.Sleep(time.Hour)
		wantHeard(t, "after an hour without news", news())
		for range 3 {
			s.forgotten.Store(true)
			time.Sleep(10 * time.Second)
			wantHeard(t, "10 s after the connection went silent", news(), quorum.Broken, quorum.Subscribed)
			time.Sleep(time.Minute)
			wantHeard(t, "a minute later", news())
		}
	})
}

func TestASubscriptionMayTakeLongerToConnectThanToAnswer(t *testing.T) {
	t.Parallel()
	// No whole seconds: a ping at the very instant at which the silence is noticed can wait for go-redis'
	// mutex while that dials, and then no time passes in the bubble.
	for _, slow := range []time.Duration{timeout + time.Second, timeout + 20*time.Second} {
		t.Run(fmt.Sprint(slow), func(t *testing.T) {
			t.Parallel()
			s := &station{slow: slow}
			subscribed(t, s, slow+time.Second, func(news func() []quorum.HeardKind) {
				time.Sleep(slow)
				wantHeard(t, "at the beginning", news(), quorum.Subscribed)
				s.forgotten.Store(true)
				time.Sleep(2*slow + 20*time.Second)
				wantHeard(t, "after a silence", news(), quorum.Broken, quorum.Subscribed)
			})
		})
	}
}
