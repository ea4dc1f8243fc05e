package redisnode

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// Dial makes a node of an address: host:port, redis://, rediss:// (TLS) or unix://. It does not
// connect: the node need not be up. An error names what is wrong with the address and shows no
// password. The node may take as long as timeout for an answer, and DefaultConnectTimeout for a new
// connection.
func Dial(addr string, timeout time.Duration) (*RedisNode, error) {
	return DialWithin(addr, timeout, DefaultConnectTimeout)
}

// DialWithin is Dial with another limit for making a connection.
func DialWithin(addr string, timeout, connect time.Duration) (*RedisNode, error) {
	options, name, err := parseAddr(addr)
	if err != nil {
		return nil, err
	}
	// The engine alone repeats: a client that repeats by itself may do so on another connection,
	// long after the message stopped being wanted.
	options.MaxRetries = -1
	options.DialerRetries = 1
	// Contexts end answers in time. These are for the first words on a new connection, too.
	options.ContextTimeoutEnabled = true
	options.DialTimeout = connect
	options.ReadTimeout = max(connect, timeout)
	options.WriteTimeout = max(connect, timeout)
	options.PoolTimeout = timeout
	options.DisableIdentity = true
	options.MaintNotificationsConfig = &maintnotifications.Config{
		Mode: maintnotifications.ModeDisabled,
	}
	if options.Protocol == 0 {
		options.Protocol = 2 // nothing of the third is used
	}
	dial := dialer(options)
	options.Dialer = bounded(context.Background(), dial)
	node := &RedisNode{name: name, timeout: timeout, connect: connect}
	one := *options
	one.PoolSize, one.PipelinePoolSize = 1, -1
	one.ConnMaxIdleTime = -1 // keep-alives find out whether it still works
	node.own = newConnections(one, connect, func() { node.fresh.Store(true) })
	// For subscriptions, and for those who use the node beside us: see redsyncpool.
	options.PoolSize = 1 << 10
	options.MaxIdleConns = MaxBatches
	options.Dialer = bounded(node.own.over, dial)
	node.client = redis.NewClient(options)
	return node, nil
}
