package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// A contender repeatedly locks one name through one client, holds the lock and releases it. It
// holds the lock for up to several TTLs, so that renewals happen.
type contender struct {
	client  *redlock.Client
	checker *checker
	name    string
	ttl     time.Duration
	random  *rand.Rand
}

func (k *contender) compete(ctx context.Context) {
	for ctx.Err() == nil {
		lock, err := k.take(ctx)
		if err != nil {
			if errors.Is(err, redlock.ErrNoQuorum) && ctx.Err() == nil {
				k.checker.noQuorum()
			}
			pause(ctx, upTo(k.random, k.ttl/10))
			continue
		}
		k.hold(ctx, lock)
		pause(ctx, upTo(k.random, k.ttl/40))
	}
}

// take calls Lock or TryLock. A waiter asks again when the lock is released. Only a TryLock at a
// random time is likely to hit nodes that have just lost the lock.
func (k *contender) take(ctx context.Context) (*redlock.Lock, error) {
	if k.random.IntN(3) > 0 {
		return k.client.TryLock(ctx, k.name)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*k.ttl)
	defer cancel()
	return k.client.Lock(ctx, k.name)
}

// hold checks the lock's validity every millisecond, until the lock is lost or has been held for
// long enough.
func (k *contender) hold(ctx context.Context, lock *redlock.Lock) {
	h := k.checker.enter(k.name, lock.Token(), lock)
	span := upTo(k.random, 3*k.ttl)
	for began := time.Now(); time.Since(began) < span && ctx.Err() == nil; {
		if !k.checker.stillValid(h) {
			k.checker.leave(h, true)
			_ = lock.Unlock(context.Background()) // like a deferred Unlock; reports the loss
			return
		}
		time.Sleep(time.Millisecond)
	}
	k.checker.leave(h, false)
	_ = lock.Unlock(context.Background()) // nodes may be down; their release is retried later
}
