//go:build unix

package redisnode

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
)

// withEnded makes a node with three idle connections that have ended since their last answer.
func withEnded(t *testing.T, answered time.Time) *RedisNode {
	n, err := Dial(miniredis.RunT(t).Addr(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	var last net.Conn
	dial := n.own.options.Dialer
	n.own.options.Dialer = func(ctx context.Context, network, addr string) (_ net.Conn, err error) {
		last, err = dial(ctx, network, addr)
		return last, err
	}
	for range 3 {
		conn, err := n.own.connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		last.Close()
		conn.rested = answered
		n.own.open++
		n.own.keep(conn)
	}
	return n
}

func TestConnectionsThatEndedWhileIdleCostNoBatch(t *testing.T) {
	t.Parallel()
	n := withEnded(t, time.Now().Add(-time.Millisecond))
	if err := n.Exec(t.Context(), &Batch{FirstTry: true}); err != nil {
		t.Error(err)
	}
}

func TestConnectionsThatEndedRightAfterAnAnswerCostOneTry(t *testing.T) {
	t.Parallel()
	n := withEnded(t, time.Now().Add(time.Hour)) // warm, however slow the test is
	first := Batch{FirstTry: true}
	if err := n.Exec(t.Context(), &first); err == nil || !first.Unchecked {
		t.Errorf("the first try: %v, unchecked %v; want that it fails unchecked", err, first.Unchecked)
	}
	if err := n.Exec(t.Context(), &Batch{}); err != nil {
		t.Errorf("the second try: %v", err)
	}
}
