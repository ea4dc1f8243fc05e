package peers

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/redlock"
)

// Quorumlock is a Client backed by redlock.Client.
type Quorumlock struct {
	Client *redlock.Client
	Redis  []*redis.Client // closed by Close; nil if redlock opens its own connections
}

// OpenQuorumlock opens quorumlock with its defaults: restart guard, clock checks, fencing tokens
// and renewal are all on. If configure is not nil, it can change them.
func OpenQuorumlock(configure func(*redlock.Config)) OpenFunc {
	return func(ctx context.Context, addrs []string, dial Dialer) (Client, error) {
		cfg := redlock.Config{Logger: slog.New(slog.DiscardHandler)}
		if configure != nil {
			configure(&cfg)
		}
		if err := forgetLists(ctx, addrs, cfg.Prefix); err != nil {
			return nil, err
		}
		q := &Quorumlock{}
		if dial == nil {
			cfg.Addrs = addrs
		} else {
			q.Redis = DialAll(addrs, dial)
			for _, client := range q.Redis {
				cfg.Redis = append(cfg.Redis, client)
			}
			if err := Connect(ctx, q.Redis, warmConns); err != nil {
				return nil, errors.Join(err, CloseAll(q.Redis))
			}
		}
		var err error
		if q.Client, err = redlock.New(cfg); err != nil {
			return nil, errors.Join(err, CloseAll(q.Redis))
		}
		return q, nil
	}
}

// OwnClient returns quorumlock on go-redis clients with default options, as a service passes them.
func OwnClient() Library { return Library{Name: "quorumlock, own client", Open: openOwnClient} }

func openOwnClient(ctx context.Context, addrs []string, dial Dialer) (_ Client, err error) {
	if err := forgetLists(ctx, addrs, ""); err != nil {
		return nil, err
	}
	q, cfg := &Quorumlock{}, redlock.Config{Logger: slog.New(slog.DiscardHandler)}
	for _, addr := range addrs {
		client := redis.NewClient(&redis.Options{Addr: addr, Dialer: dial})
		q.Redis, cfg.Redis = append(q.Redis, client), append(cfg.Redis, client)
	}
	if q.Client, err = redlock.New(cfg); err != nil {
		return nil, errors.Join(err, CloseAll(q.Redis))
	}
	return q, nil
}

// forgetLists deletes the recorded lists of nodes. The cases of a suite use one, three and five of
// the same nodes, so each would otherwise wait until the list of the case before it has expired.
func forgetLists(ctx context.Context, addrs []string, prefix string) (err error) {
	for _, addr := range addrs {
		node := redis.NewClient(&redis.Options{Addr: addr})
		err = errors.Join(err, node.Del(ctx, prefix+keyspace.Lists).Err(), node.Close())
	}
	return err
}

// Lock implements Client.
func (q *Quorumlock) Lock(ctx context.Context, name string) (Lock, error) {
	lock, err := q.Client.Lock(ctx, name)
	if err != nil {
		return nil, err
	}
	return lock, nil
}

// TryLock implements Client.
func (q *Quorumlock) TryLock(ctx context.Context, name string) (Lock, error) {
	lock, err := q.Client.TryLock(ctx, name)
	if err != nil {
		return nil, err
	}
	return lock, nil
}

// Close implements Client.
func (q *Quorumlock) Close() error { return errors.Join(q.Client.Close(), CloseAll(q.Redis)) }

// Admit lets newly started nodes vote at once. Otherwise the restart guard would keep them from
// voting for one TTL.
func Admit(ctx context.Context, addrs []string) error {
	c, err := redlock.New(redlock.Config{Addrs: addrs,
		NodeTimeout: 2 * time.Second, Logger: slog.New(slog.DiscardHandler)}) // for a busy machine
	if err != nil {
		return err
	}
	return errors.Join(c.Admit(ctx), c.Close())
}
