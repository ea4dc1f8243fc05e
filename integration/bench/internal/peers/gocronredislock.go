package peers

import (
	"context"
	"errors"

	redislock "github.com/go-co-op/gocron-redis-lock/v2"
	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"
)

// Gocron is gocron-redis-lock, configured as in its README: WithTries(1) and otherwise the
// defaults. It accepts one Redis client, so it runs redsync on one node. If that node crashes, the
// locks are lost.
type Gocron struct {
	redis  *redis.Client
	Locker gocron.Locker
}

func openGocron(_ context.Context, addrs []string, dial Dialer) (Client, error) {
	if dial != nil {
		return nil, errNoDialer
	}
	return NewGocron(redis.NewClient(&redis.Options{Addr: addrs[0]}))
}

// NewGocron takes ownership of c, even if it fails.
func NewGocron(c *redis.Client) (*Gocron, error) {
	locker, err := redislock.NewRedisLocker(c, redislock.WithTries(1))
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &Gocron{redis: c, Locker: locker}, nil
}

// Lock does not wait: a replica that does not get the lock skips the tick.
func (g *Gocron) Lock(ctx context.Context, name string) (Lock, error) {
	return g.TryLock(ctx, name)
}

// TryLock implements Client.
func (g *Gocron) TryLock(ctx context.Context, name string) (Lock, error) {
	l, err := g.Locker.Lock(ctx, name)
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Close implements Client.
func (g *Gocron) Close() error { return g.redis.Close() }
