package redsyncpool_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredislib "github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redsyncpool"
)

// The programs of each stage of docs/migrating.md, which quotes the last one.

// report is the work that the lock protects.
func report(context.Context) error { return nil }

func before(ctx context.Context, clients []*goredislib.Client) error {
	var pools []redis.Pool
	for _, client := range clients {
		pools = append(pools, goredis.NewPool(client))
	}
	rs := redsync.New(pools...)

	mutex := rs.NewMutex("report", redsync.WithExpiry(8*time.Second))
	if err := mutex.LockContext(ctx); err != nil {
		return err
	}
	defer mutex.Unlock()
	return report(ctx) // must finish within 8 s, unless you call mutex.Extend
}

func between(ctx context.Context, clients []*goredislib.Client) error {
	locks, err := redlock.New(redlock.Config{Clients: clients})
	if err != nil {
		return err
	}
	defer locks.Close()
	rs := redsync.New(redsyncpool.Pools(locks)...)

	// This lock is already migrated.
	err = locks.Do(ctx, "report", func(ctx context.Context, lock *redlock.Lock) error {
		return report(ctx)
	})
	if err != nil {
		return err
	}

	// This lock still uses redsync.
	mutex := rs.NewMutex("clean up", redsync.WithExpiry(8*time.Second))
	if err := mutex.LockContext(ctx); err != nil {
		return err
	}
	defer mutex.Unlock()
	return report(ctx)
}

func after(ctx context.Context, clients []*goredislib.Client) error {
	locks, err := redlock.New(redlock.Config{Clients: clients})
	if err != nil {
		return err
	}
	defer locks.Close()

	return locks.Do(ctx, "report", func(ctx context.Context, lock *redlock.Lock) error {
		return report(ctx) // the lock renews itself; ctx is canceled if the lock is lost
	})
}

func TestTheProgramsRun(t *testing.T) {
	t.Parallel()
	clients := clientsOf(t, embedded.ForTest(t, 3).Addrs())
	admitting, err := redlock.New(redlock.Config{Clients: clients})
	if err != nil {
		t.Fatal(err)
	}
	defer admitting.Close()
	admit(t, admitting)
	for name, program := range map[string]func(context.Context, []*goredislib.Client) error{
		"before": before, "between": between, "after": after,
	} {
		if err := program(t.Context(), clients); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
