package peers

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

// redsyncClient is redsync on go-redis with default settings. With failFast, an attempt returns as
// soon as its outcome is known. Without it, an attempt waits for all nodes.
type redsyncClient struct {
	sync     *redsync.Redsync
	close    func() error
	failFast bool
}

func openRedsync(failFast bool) OpenFunc {
	return func(ctx context.Context, addrs []string, dial Dialer) (Client, error) {
		var clients []*redis.Client
		if dial == nil {
			for _, addr := range addrs {
				clients = append(clients, redis.NewClient(&redis.Options{Addr: addr}))
			}
		} else {
			clients = DialAll(addrs, dial)
			if err := Connect(ctx, clients, warmConns); err != nil {
				return nil, errors.Join(err, CloseAll(clients))
			}
		}
		client := newRedsync(clients)
		client.failFast = failFast
		return client, nil
	}
}

// OpenWarmRedsync opens redsync on go-redis clients whose pools are full. A poolSize of 0 selects
// the default of go-redis, as all other options do.
func OpenWarmRedsync(poolSize int) OpenFunc {
	return func(ctx context.Context, addrs []string, dial Dialer) (Client, error) {
		clients := make([]*redis.Client, len(addrs))
		for i, addr := range addrs {
			clients[i] = redis.NewClient(&redis.Options{Addr: addr, Dialer: dial, PoolSize: poolSize})
		}
		if err := Connect(ctx, clients, clients[0].Options().PoolSize); err != nil {
			return nil, errors.Join(err, CloseAll(clients))
		}
		return newRedsync(clients), nil
	}
}

// RedsyncOnDefaultPool returns redsync with the default options of go-redis, even with a Dialer.
func RedsyncOnDefaultPool() Library {
	return Library{Name: "redsync, default pool", PlainCommands: []string{"set"},
		Open: OpenWarmRedsync(0)}
}

func newRedsync(clients []*redis.Client) *redsyncClient {
	pools := make([]redsyncredis.Pool, len(clients))
	for i, client := range clients {
		pools[i] = goredis.NewPool(client)
	}
	return &redsyncClient{sync: redsync.New(pools...),
		close: func() error { return CloseAll(clients) }}
}

// Lock retries until ctx ends, with redsync's default pauses of 50 to 250 ms.
func (r *redsyncClient) Lock(ctx context.Context, name string) (Lock, error) {
	return r.attempt(ctx, name, math.MaxInt32)
}

func (r *redsyncClient) TryLock(ctx context.Context, name string) (Lock, error) {
	return r.attempt(ctx, name, 1)
}

func (r *redsyncClient) attempt(ctx context.Context, name string, tries int) (Lock, error) {
	m := r.sync.NewMutex(name, redsync.WithTries(tries), redsync.WithFailFast(r.failFast))
	if err := m.LockContext(ctx); err != nil {
		return nil, err
	}
	return redsyncLock{m}, nil
}

func (r *redsyncClient) Close() error { return r.close() }

type redsyncLock struct{ mutex *redsync.Mutex }

// Unlock succeeds whenever redsync says so. With fail-fast, that includes an unlock that overtakes
// the last requests of its own lock.
func (h redsyncLock) Unlock(ctx context.Context) error {
	if ok, err := h.mutex.UnlockContext(ctx); !ok {
		return fmt.Errorf("redsync did not unlock %s: %w", h.mutex.Name(), err)
	}
	return nil
}
