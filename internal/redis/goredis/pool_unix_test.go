//go:build unix

package goredis

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// hangUp shuts a connection down without closing it, as if the peer had closed it.
func hangUp(t *testing.T, conn net.Conn) {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
}

// nodeWithClosedConnections returns a node with three idle connections that were shut down after
// their last reply.
func nodeWithClosedConnections(t *testing.T, answered time.Time) *RedisNode {
	n, err := Dial(miniredis.RunT(t).Addr(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	var last net.Conn
	dial := n.pool.options.Dialer
	n.pool.options.Dialer = func(ctx context.Context, network, addr string) (_ net.Conn, err error) {
		last, err = dial(ctx, network, addr)
		return last, err
	}
	for range 3 {
		conn, err := n.pool.connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		hangUp(t, last)
		n.pool.add(conn)
		conn.idleSince = answered
	}
	return n
}

func TestConnectionsClosedWhileIdleFailNoBatch(t *testing.T) {
	t.Parallel()
	n := nodeWithClosedConnections(t, time.Now().Add(-time.Millisecond))
	if err := n.Exec(t.Context(), &redisnode.Batch{}); err != nil {
		t.Error(err)
	}
}

func TestConnectionsClosedRightAfterAReplyAreStale(t *testing.T) {
	t.Parallel()
	n := nodeWithClosedConnections(t, time.Now().Add(time.Hour)) // warm, however slow the test is
	for try := range 3 {
		err := n.Exec(t.Context(), &redisnode.Batch{})
		if _, stale := errors.AsType[*redisnode.StaleError](err); !stale {
			t.Errorf("try %d: got %v, want a StaleError", try, err)
		}
	}
	if err := n.Exec(t.Context(), &redisnode.Batch{}); err != nil {
		t.Errorf("over a new connection: %v", err)
	}
}
