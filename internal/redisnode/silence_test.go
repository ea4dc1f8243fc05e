package redisnode

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
)

var errNew = errors.New("a new connection was wanted")

// withIdle makes a node that has two idle connections, and can make no other.
func withIdle(t *testing.T) *RedisNode {
	options := redis.Options{Addr: "127.0.0.1:1", MaxRetries: -1, DialerRetries: 1,
		Dialer: func(context.Context, string, string) (net.Conn, error) { return nil, errNew }}
	n := &RedisNode{timeout: time.Second, own: newConnections(options, time.Second, func() {})}
	for range 2 {
		own := options
		n.own.open++
		n.own.put(&connection{client: redis.NewClient(&own)})
	}
	t.Cleanup(func() { n.own.end(); n.own.drop(time.Now()) })
	time.Sleep(time.Minute)
	return n
}

// The deadline of a socket can pass a moment before its context ends. And the engine gives up a request
// a moment before either, and sends the next one.
func TestIdleConnectionsAreNotUsedAfterOneWasSilent(t *testing.T) {
	t.Parallel()
	for after, want := range map[time.Duration]error{
		100 * time.Millisecond: nil, 990 * time.Millisecond: errNew, 1010 * time.Millisecond: errNew,
	} {
		synctest.Test(t, func(t *testing.T) {
			n := withIdle(t)
			go n.over(t.Context(), false, func(context.Context, *connection) error {
				time.Sleep(n.timeout)
				return os.ErrDeadlineExceeded
			})
			time.Sleep(after)
			err := n.over(t.Context(), false, func(context.Context, *connection) error { return nil })
			if !errors.Is(err, want) {
				t.Errorf("after a silence of %v: %v, want %v", after, err, want)
			}
			time.Sleep(time.Minute)
		})
	}
}
