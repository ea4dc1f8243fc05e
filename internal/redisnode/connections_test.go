package redisnode

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
)

// A batch that got no answer has idle connections dropped, and puts the newer ones back. If the node is
// closed at that moment, nobody else would close these.
func TestNoConnectionOutlivesItsNode(t *testing.T) {
	t.Parallel()
	c := newConnections(redis.Options{}, time.Second, func() {})
	c.open = 1
	began := time.Now()
	c.put(&connection{client: redis.NewClient(&redis.Options{})})
	c.end()
	c.drop(began)
	if c.open != 0 || len(c.idle) != 0 {
		t.Errorf("%d connections are open, %d of them idle; want none", c.open, len(c.idle))
	}
}

// go-redis gives up an answer at its own limit, however much time the context leaves.
func TestAnAnswerMayTakeLongerThanConnecting(t *testing.T) {
	t.Parallel()
	const answer, connect = 20 * time.Second, time.Second
	node, err := DialWithin("127.0.0.1:1", answer, connect)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	for name, o := range map[string]*redis.Options{
		"batches": &node.own.options, "subscriptions": node.client.Options(),
	} {
		if o.ReadTimeout < answer || o.WriteTimeout < answer {
			t.Errorf("%s: answers are given up after %v and %v, want %v at the least", name,
				o.ReadTimeout, o.WriteTimeout, answer)
		}
	}
}

// On a busy machine go-redis can notice the end of the time before the dialer has returned.
func TestAWrongSchemeIsNamedAlsoIfTheDialerReturnsLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		wrong := &schemeError{"TLS handshake timed out", adviceNoTLS}
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			time.Sleep(time.Millisecond)
			return nil, wrong
		}
		c := newConnections(redis.Options{Addr: "127.0.0.1:1", Dialer: dial}, time.Second, func() {})
		defer c.end()
		if _, err := c.take(t.Context(), false); !errors.Is(err, wrong) {
			t.Errorf("got %v, want %v", err, wrong)
		}
		time.Sleep(time.Minute) // go-redis' goroutines end
	})
}
