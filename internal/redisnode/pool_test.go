package redisnode

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
)

// After a timeout, closeIdle closes the older idle connections and puts the newer ones back. If the
// node is closed at that moment, closeIdle must close those too.
func TestNoConnectionOutlivesItsNode(t *testing.T) {
	t.Parallel()
	c := newPool(redis.Options{}, time.Second, func() {})
	c.open = 1
	began := time.Now()
	c.put(&connection{client: redis.NewClient(&redis.Options{})})
	c.cancel()
	c.closeIdle(began)
	if c.open != 0 || len(c.idle) != 0 {
		t.Errorf("%d connections are open, %d of them idle; want none", c.open, len(c.idle))
	}
}

// go-redis abandons a reply at its own timeout, even if the context allows more time.
func TestAnAnswerMayTakeLongerThanConnecting(t *testing.T) {
	t.Parallel()
	const answer, connect = 20 * time.Second, time.Second
	node, err := DialWithTimeouts("127.0.0.1:1", answer, connect)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	for name, o := range map[string]*redis.Options{
		"batches": &node.pool.options, "subscriptions": node.client.Options(),
	} {
		if o.ReadTimeout < answer || o.WriteTimeout < answer {
			t.Errorf("%s: timeouts are %v and %v, want at least %v", name,
				o.ReadTimeout, o.WriteTimeout, answer)
		}
	}
}

// On a busy machine go-redis can notice the deadline before the dialer returns.
func TestWrongSchemeIsReportedIfTheDialerReturnsLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		wrong := &schemeError{"TLS handshake timed out", adviceNoTLS}
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			time.Sleep(time.Millisecond)
			return nil, wrong
		}
		c := newPool(redis.Options{Addr: "127.0.0.1:1", Dialer: dial}, time.Second, func() {})
		defer c.cancel()
		if _, err := c.get(t.Context(), false); !errors.Is(err, wrong) {
			t.Errorf("got %v, want %v", err, wrong)
		}
		time.Sleep(time.Minute) // let the goroutines of go-redis exit
	})
}

var errNew = errors.New("a new connection was wanted")

// nodeWithIdleConnections returns a node that has two idle connections and cannot dial.
func nodeWithIdleConnections(t *testing.T) *RedisNode {
	options := redis.Options{Addr: "127.0.0.1:1", MaxRetries: -1, DialerRetries: 1,
		Dialer: func(context.Context, string, string) (net.Conn, error) { return nil, errNew }}
	n := &RedisNode{timeout: time.Second, pool: newPool(options, time.Second, func() {})}
	for range 2 {
		own := options
		n.pool.open++
		n.pool.put(&connection{client: redis.NewClient(&own)})
	}
	t.Cleanup(func() { n.pool.cancel(); n.pool.closeIdle(time.Now()) })
	time.Sleep(time.Minute)
	return n
}

// A socket deadline can pass just before its context ends. The engine abandons a request just
// before either, and sends the next request.
func TestIdleConnectionsAreClosedAfterATimeout(t *testing.T) {
	t.Parallel()
	for after, want := range map[time.Duration]error{
		100 * time.Millisecond: nil, 990 * time.Millisecond: errNew, 1010 * time.Millisecond: errNew,
	} {
		synctest.Test(t, func(t *testing.T) {
			n := nodeWithIdleConnections(t)
			go n.withConnection(t.Context(), false, func(context.Context, *connection) error {
				time.Sleep(n.timeout)
				return os.ErrDeadlineExceeded
			})
			time.Sleep(after)
			err := n.withConnection(t.Context(), false, func(context.Context, *connection) error { return nil })
			if !errors.Is(err, want) {
				t.Errorf("after a silence of %v: %v, want %v", after, err, want)
			}
			time.Sleep(time.Minute)
		})
	}
}

// A process that is frozen while it connects gets that connection only after the freeze, when a new
// call may be waiting. The connection may be closed by then, and its round trip spans the freeze.
func TestConnectionFromBeforeAFreezeFailsNoCall(t *testing.T) {
	t.Parallel()
	const freeze = 11 * time.Second
	for name, result := range map[string]error{"alive": nil, "closed": io.EOF} {
		synctest.Test(t, func(t *testing.T) {
			dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			options := redis.Options{Addr: "127.0.0.1:1", Dialer: dial}
			n := &RedisNode{timeout: time.Second, pool: newPool(options, time.Second, func() {})}
			conn := &connection{client: redis.NewClient(&options), madeAt: time.Now(), rtt: freeze}
			time.AfterFunc(freeze+time.Millisecond, func() { n.pool.put(conn) })
			time.Sleep(freeze)

			ctx, cancel := context.WithTimeout(t.Context(), n.timeout)
			defer cancel()
			err := n.withConnection(ctx, false, func(context.Context, *connection) error {
				return result
			})
			if _, stale := errors.AsType[*StaleError](err); stale != (result != nil) ||
				!errors.Is(err, result) {
				t.Errorf("%s: got %#v, want %v, in a StaleError if not nil", name, err, result)
			}
			n.pool.cancel()
			n.pool.closeIdle(time.Now())
			time.Sleep(time.Minute) // let the goroutines of go-redis exit
		})
	}
}
