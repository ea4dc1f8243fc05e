package peers

import (
	"context"
	"errors"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// Redislock returns bsm/redislock on go-redis with default settings. All does not include it,
// because it works only on one node.
func Redislock() Library { return Library{Name: "bsm/redislock", Open: openRedislock} }

type redislockClient struct {
	locks *redislock.Client
	redis *redis.Client
}

func openRedislock(_ context.Context, addrs []string, dial Dialer) (Client, error) {
	if len(addrs) != 1 {
		return nil, errors.New("bsm/redislock needs exactly one node")
	}
	client := redis.NewClient(&redis.Options{Addr: addrs[0], Dialer: dial})
	return redislockClient{redislock.New(client), client}, nil
}

// Lock retries every 100 ms. The library has no default for that.
func (c redislockClient) Lock(ctx context.Context, name string) (Lock, error) {
	return c.obtain(ctx, name,
		&redislock.Options{RetryStrategy: redislock.LinearBackoff(100 * time.Millisecond)})
}

func (c redislockClient) TryLock(ctx context.Context, name string) (Lock, error) {
	return c.obtain(ctx, name, nil)
}

func (c redislockClient) obtain(
	ctx context.Context, name string, options *redislock.Options,
) (Lock, error) {
	lock, err := c.locks.Obtain(ctx, name, redlock.DefaultTTL, options)
	if err != nil {
		return nil, err
	}
	return redislockLock{lock}, nil
}

func (c redislockClient) Close() error { return c.redis.Close() }

type redislockLock struct{ *redislock.Lock }

func (l redislockLock) Unlock(ctx context.Context) error { return l.Release(ctx) }
