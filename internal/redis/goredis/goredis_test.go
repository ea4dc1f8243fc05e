package goredis

import (
	"context"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// The first three tests fail with go-redis 9.22, which is why go.mod requires a later version.

func TestARefusedSubscriptionLeavesNoConnection(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 0, func(s *pipeServer) {
		s.locked(func() { s.password = "second" })
		sub := s.node.Client().Subscribe(s.t.Context())
		defer sub.Close()
		if sub.Subscribe(s.t.Context(), "released") == nil {
			s.t.Error("got no error, want a refused login")
		}
		s.wantOpen(0)
	})
}

func TestTheApplicationsCommandsLeaveAConnectionForBatches(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr(), PoolSize: 1,
		PoolTimeout: time.Millisecond, ReadTimeout: time.Minute})
	defer client.Close()
	taken := client.Conn()
	defer taken.Close()
	if err := taken.Ping(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	if err := Wrap(client, "own", time.Minute).Exec(t.Context(), &redisnode.Batch{}); err != nil {
		t.Errorf("got %v, want a reply", err)
	}
}

func TestAnAddressMayConfigureThePipelinePool(t *testing.T) {
	t.Parallel()
	if err := redisaddr.Check("redis://127.0.0.1:1?pipeline_pool_size=2"); err != nil {
		t.Errorf("got %v, want no error, as in earlier releases", err)
	}
}

// A changedClient stands for a version of go-redis that keeps its hooks elsewhere.
type changedClient struct{ options *redis.Options }

func (c *changedClient) Options() *redis.Options { return c.options }

func TestUnreadableDialHooksAreNoticed(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	defer client.Close()
	if Wrap(client, "own", time.Second).MissesDialHooks() {
		t.Error("the hooks of this version are missed")
	}
	if dial, hooked := dialerOf(&changedClient{client.Options()}); dial == nil || hooked {
		t.Errorf("got the dialer %p, with hooks: %v; want the Dialer alone", dial, hooked)
	}
}

// poolNames records the pool name of each new connection.
type poolNames struct {
	noMetrics
	seen sync.Map
}

func (*poolNames) Enabled() bool { return true }

func (p *poolNames) RecordConnectionCreateTime(
	_ context.Context, _ time.Duration, conn redis.ConnInfo,
) {
	if strings.HasPrefix(conn.PoolName(), "127.0.0.1:1_") { // an earlier test may still be dialing
		p.seen.Store(conn.PoolName(), true)
	}
}

// This test is not parallel, because the recorder is global.
func TestGlobalMetricsHaveRequestsButNoChecksOfTheAddress(t *testing.T) {
	var names poolNames
	redis.SetOTelRecorder(&names)
	defer redis.SetOTelRecorder(nil)
	withPipeServer(t, 3, func(s *pipeServer) {
		probe := func(ctx context.Context, node redisnode.Node) error {
			return node.Exec(ctx, &redisnode.Batch{})
		}
		if err := s.node.Redial(s.t.Context(), probe); err != nil {
			s.t.Fatal(err)
		}
	})
	if got := maps.Collect(names.seen.Range); len(got) != 3 {
		t.Errorf("got the pool names %v, want only those of the three connections for requests", got)
	}
}
