package goredis

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// The compiler cannot otherwise tell that a node has lost an optional ability.
var _, _ interface {
	redisnode.Connector
	redisnode.Redialer
	redisnode.RoundTripTimer
} = (*RedisNode)(nil), (*ClusterNode)(nil)

// HasPlainAddress reports whether the node's client does not use Sentinel.
func (n *RedisNode) HasPlainAddress() bool { return n.addr() != redisnode.SentinelAddr }

// HasPlainAddress reports whether the node has not turned out to be a cluster.
func (n *ClusterNode) HasPlainAddress() bool {
	return n.router.primary.Load() != nil && !n.router.isCluster.Load()
}

// Redial implements Redialer.
func (n *ClusterNode) Redial(
	ctx context.Context, use func(context.Context, redisnode.Node) error,
) error {
	return n.router.primary.Load().Redial(ctx, use)
}

// Leave implements Redialer.
func (n *ClusterNode) Leave(ctx context.Context, identity string) {
	n.router.primary.Load().Leave(ctx, identity)
}

// Redial implements Redialer. The connection has the dialer, dial hooks, TLS settings and
// credentials of the node's client. The other hooks of that client do not see its commands.
func (n *RedisNode) Redial(
	ctx context.Context, use func(context.Context, redisnode.Node) error,
) error {
	if n.pool != nil {
		ctx = withoutValues{ctx}
	}
	timeout := n.connectTimeout + n.timeout
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	options := redialOptions(n.client.Options(), timeout)
	dial, _ := dialerOf(n.client) // MissesDialHooks reports a failure
	options.Dialer = boundedDialer(ctx, maxElements, dialOnce(ctx, dial))
	client := newShortLivedClient(*options)
	defer client.Close()
	return use(ctx, Wrap(client, n.name, n.timeout))
}

// redialOptions returns the options, apart from the Dialer, for one connection to the same address
// as a client with the options o, which logs in alike. A whole copy would share that client's
// caches and limiter. A test fails if go-redis has an option that was not considered here.
func redialOptions(o *redis.Options, timeout time.Duration) *redis.Options {
	return &redis.Options{
		Network:    o.Network,
		Addr:       o.Addr,
		OnConnect:  o.OnConnect,
		ClientName: o.ClientName,
		DB:         o.DB,

		Username:                     o.Username,
		Password:                     o.Password,
		AuthEmptyPassword:            o.AuthEmptyPassword,
		CredentialsProvider:          o.CredentialsProvider,
		CredentialsProviderContext:   o.CredentialsProviderContext,
		StreamingCredentialsProvider: o.StreamingCredentialsProvider,

		Protocol: 2, PoolSize: 1, PipelinePoolSize: -1, MaxRetries: -1, DialerRetries: 1,
		DialTimeout: timeout, ReadTimeout: timeout, WriteTimeout: timeout,
		DisableIdentity: true, ContextTimeoutEnabled: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
}

// dialOnce returns a dialer that ends with ctx. It refuses a second connection, which could lead to
// another server than the first.
func dialOnce(ctx context.Context, dial redis.DialHook) redis.DialHook {
	var dialed atomic.Bool
	return func(_ context.Context, network, addr string) (net.Conn, error) {
		if dialed.Swap(true) {
			return nil, errors.New("connection closed")
		}
		return dial(ctx, network, addr)
	}
}
