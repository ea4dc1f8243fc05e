package goredis

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestNoConnectionOutlivesItsNode(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 3, func(s *pipeServer) {
		s.freeze(pipeTimeout)
		go s.call(s.within(pipeTimeout), "name")
		_, _ = s.call(s.within(pipeTrip), "name")
		s.node.Close()
		s.wantOpen(0)
	})
}

// go-redis abandons a reply at its own timeout, even if the context allows more time.
func TestAnAnswerMayTakeLongerThanConnecting(t *testing.T) {
	t.Parallel()
	const answer, connect = 20 * time.Second, time.Second
	node, err := dialWithTLS("127.0.0.1:1", nil, answer, connect)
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

// On a busy machine the dialer can return after the deadline.
func TestWrongSchemeIsReportedIfTheDialerReturnsLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		wrong := &schemeError{symptom: "TLS handshake timed out", advice: fault.AdviceNoTLS}
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			time.Sleep(time.Millisecond)
			return nil, wrong
		}
		c := newPool(time.Second, time.Second, func() {})
		c.options.Dialer = dial
		defer c.cancel()
		if _, err := c.get(t.Context(), ordinaryCall); !errors.Is(err, wrong) {
			t.Errorf("got %v, want %v", err, wrong)
		}
		time.Sleep(time.Minute) // let the goroutines of go-redis exit
	})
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
			n := &RedisNode{timeout: time.Second, pool: newPool(time.Second, time.Second, func() {})}
			n.pool.options = options
			conn := &connection{client: redis.NewClient(&options), madeAt: time.Now(), rtt: freeze,
				wire: &wire{Conn: failedConn{}}}
			time.AfterFunc(freeze+time.Millisecond, func() {
				n.pool.mu.Lock()
				defer n.pool.mu.Unlock()
				n.pool.add(conn)
			})
			time.Sleep(freeze)

			ctx, cancel := context.WithTimeout(t.Context(), n.timeout)
			defer cancel()
			err := n.withConnection(ctx, ordinaryCall, func(context.Context, *connection) error {
				return result
			})
			if _, stale := errors.AsType[*redisnode.StaleError](err); stale != (result != nil) ||
				!errors.Is(err, result) {
				t.Errorf("%s: got %#v, want %v, in a StaleError if not nil", name, err, result)
			}
			n.pool.close()
			time.Sleep(time.Minute) // let the goroutines of go-redis exit
		})
	}
}
