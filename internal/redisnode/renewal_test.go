package redisnode

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
)

func TestOldConnectionsFollowTheAddress(t *testing.T) {
	t.Parallel()
	old, next := miniredis.RunT(t), miniredis.RunT(t)
	var target atomic.Pointer[miniredis.Miniredis] // nil: connections are refused
	d, name, err := newNodeDialer(old.Addr(), time.Minute, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	d.options.Dialer = func(ctx context.Context, network, _ string) (net.Conn, error) {
		if server := target.Load(); server != nil {
			return new(net.Dialer).DialContext(ctx, network, server.Addr())
		}
		return nil, errors.New("refused")
	}
	n := d.node(name, old.Addr())
	defer n.Close()
	// serverOfCall makes a call that ages its connection, and returns the name of its server.
	serverOfCall := func(age time.Duration) (server string) {
		t.Helper()
		err := n.withConnection(t.Context(), false, func(ctx context.Context, c *connection) error {
			c.madeAt = c.madeAt.Add(-age)
			return c.client.Get(ctx, "name").Scan(&server)
		})
		if err != nil {
			t.Fatalf("got %v, want no failed call", err)
		}
		return server
	}
	_, _ = old.Set("name", "old"), next.Set("name", "next")
	target.Store(old)
	serverOfCall(0)

	target.Store(nil)
	n.pool.renew(1)
	if got := serverOfCall(0); got != "old" {
		t.Fatalf("got server %q after a failed renewal, want the old connection", got)
	}

	target.Store(next)
	n.Fresh()
	serverOfCall(maxConnectionAge)
	for began := time.Now(); serverOfCall(0) != "next"; {
		if time.Since(began) > 30*time.Second {
			t.Fatal("calls still reach the old server")
		}
	}
	if got := serverOfCall(0); got != "next" || !n.Fresh() {
		t.Errorf("got server %q, want to stay on the next one, and to report the new connection", got)
	}
}
