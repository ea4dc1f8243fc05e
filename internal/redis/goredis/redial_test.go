package goredis_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func wrapForRedial(t *testing.T, options *redis.Options) *goredis.RedisNode {
	client := redis.NewClient(options)
	t.Cleanup(func() { client.Close() })
	return goredis.Wrap(client, "client 1", time.Hour)
}

func describeServer(ctx context.Context, node redisnode.Node) error {
	_, err := node.Describe(ctx)
	return err
}

func TestRedialConnectsLikeTheUsersClient(t *testing.T) {
	t.Parallel()
	server := redisproc.ForTest(t, 1, redisproc.WithTLS("localhost"),
		redisproc.WithPassword("secret"))[0]
	var dials atomic.Int32
	for name, options := range map[string]*redis.Options{
		"settings": {Addr: server.Addr(), TLSConfig: server.TLSConfig(), Password: "secret"},
		"callbacks": {
			Addr:                server.Addr(),
			CredentialsProvider: func() (string, string) { return "", "secret" },
			Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
				dials.Add(1)
				return (&tls.Dialer{Config: server.TLSConfig()}).DialContext(ctx, network, addr)
			},
		},
	} {
		node := wrapForRedial(t, options)
		for range 2 {
			if err := node.Redial(t.Context(), describeServer); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if got := dials.Load(); got != 2 {
		t.Errorf("two calls made %d connections, want 2", got)
	}
}

// A tunnel is a hook that sends all connections to its address.
type tunnel string

func (tunnel) ProcessHook(redis.ProcessHook) redis.ProcessHook { return nil }

func (tunnel) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return nil
}

func (t tunnel) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		return next(ctx, network, string(t))
	}
}

// This test also fails if go-redis has moved its hooks; see dialerOf.
func TestRedialReachesTheServerThatADialHookChooses(t *testing.T) {
	t.Parallel()
	servers := redisproc.ForTest(t, 2)
	node := wrapForRedial(t, &redis.Options{Addr: servers[0].Addr()})
	node.Client().AddHook(tunnel(servers[1].Addr()))
	own, err := node.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var reached redisinfo.ServerInfo
	err = node.Redial(t.Context(), func(ctx context.Context, node redisnode.Node) (err error) {
		reached, err = node.Describe(ctx)
		return err
	})
	if err != nil || reached.RunID != own.RunID {
		t.Errorf("reached server %q, %v; want the client's own, %q", reached.RunID, err, own.RunID)
	}
}

func TestRedialEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ours, theirs := net.Pipe()
	node := wrapForRedial(t, &redis.Options{Addr: "127.0.0.1:1",
		Dialer: func(context.Context, string, string) (net.Conn, error) { return ours, nil }})
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() { result <- node.Redial(ctx, describeServer) }()
	_ = theirs.SetDeadline(time.Now().Add(time.Minute))
	_, _ = theirs.Read(make([]byte, 1)) // the server never answers
	cancel()
	if _, err := io.Copy(io.Discard, theirs); err != nil {
		t.Fatalf("the connection stays open: %v", err)
	}
	if err := <-result; err == nil {
		t.Error("got no error")
	}
}

func TestSentinelAndClusterClientsHaveNoPlainAddress(t *testing.T) {
	t.Parallel()
	const addr = "127.0.0.1:1" // nothing connects to it
	failover := redis.NewFailoverClient(&redis.FailoverOptions{SentinelAddrs: []string{addr}})
	defer failover.Close()
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})
	defer cluster.Close()
	tagged, err := goredis.DialForPrefix("redis://:secret@"+addr, "{a}", nil, time.Second,
		time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer tagged.Close()
	for node, want := range map[redisnode.Node]bool{
		goredis.Wrap(failover, "sentinel", time.Second):                          false,
		goredis.WrapCluster(cluster, "cluster", "{a}", time.Second, time.Second): false,
		wrapForRedial(t, &redis.Options{Addr: addr}):                             true,
		tagged: true,
	} {
		if got := node.(redisnode.Redialer).HasPlainAddress(); got != want {
			t.Errorf("%s: plain is %v, want %v", node.Name(), got, want)
		}
	}
}
