package peers

import (
	"context"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
)

// redislockClient is bsm/redislock on one node. If that node crashes, the locks are lost.
type redislockClient struct {
	redis *redis.Client
	locks *redislock.Client
}

// redislock has no defaults for these. The TTL is the same as quorumlock's, and the retry interval
// is the shortest that redislock recommends.
const (
	redislockTTL           = 10 * time.Second
	RedislockRetryInterval = 16 * time.Millisecond
)

func openRedislock(_ context.Context, addrs []string, dial Dialer) (Client, error) {
	if dial != nil {
		return nil, errNoDialer
	}
	c := redis.NewClient(&redis.Options{Addr: addrs[0]})
	return &redislockClient{redis: c, locks: redislock.New(c)}, nil
}

func (r *redislockClient) Lock(ctx context.Context, name string) (Lock, error) {
	return r.obtain(ctx, name, &redislock.Options{
		RetryStrategy: redislock.LinearBackoff(RedislockRetryInterval)})
}

func (r *redislockClient) TryLock(ctx context.Context, name string) (Lock, error) {
	return r.obtain(ctx, name, nil)
}

func (r *redislockClient) obtain(
	ctx context.Context, name string, options *redislock.Options,
) (Lock, error) {
	// If ctx has no deadline, Obtain gives up after one TTL.
	l, err := r.locks.Obtain(ctx, name, redislockTTL, options)
	if err != nil {
		return nil, err
	}
	return redislockLock{l}, nil
}

func (r *redislockClient) Close() error { return r.redis.Close() }

type redislockLock struct{ lock *redislock.Lock }

func (h redislockLock) Unlock(ctx context.Context) error { return h.lock.Release(ctx) }
