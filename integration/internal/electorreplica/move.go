package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// This file has the service before and during its move from another elector.

// oldKey is the key that the old elector's leader holds on the first node.
const oldKey = "cron-leader"

// An oldElector leads while it holds oldKey with redsync.
type oldElector struct{ leading atomic.Bool }

func (e *oldElector) IsLeader(context.Context) error {
	if !e.leading.Load() {
		return errors.New("not the leader")
	}
	return nil
}

// campaign takes or extends the key until ctx ends, and then releases it.
func (e *oldElector) campaign(ctx context.Context, mutex *redsync.Mutex) {
	for pace := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-pace {
		if e.leading.Load() {
			must(mutex.Extend())
			continue
		}
		if err := mutex.TryLock(); err == nil {
			e.leading.Store(true)
			write("elected", time.Time{})
		}
	}
	e.leading.Store(false)
	_, _ = mutex.Unlock() // a standby has nothing to release
}

func serveOnOldElector(ctx context.Context) error {
	pool := goredis.NewPool(redis.NewClient(&redis.Options{Addr: flag.Arg(0)}))
	var elector oldElector
	scheduler := startGocron(&elector)
	elector.campaign(ctx, redsync.New(pool).NewMutex(oldKey, redsync.WithTimeoutFactor(0.25)))
	return scheduler.Shutdown()
}

// serveUnderOldKey is the recipe of docs/migrating.md.
func serveUnderOldKey(ctx context.Context) {
	old := must(redlock.New(redlock.Config{Addrs: flag.Args()[:1], NodeTimeout: nodeTimeout}))
	defer old.Close()
	write("ready", time.Time{})
	for ctx.Err() == nil {
		err := old.Do(ctx, oldKey, func(ctx context.Context, _ *redlock.Lock) error {
			return serve(ctx)
		})
		if err != nil && ctx.Err() == nil {
			log.Printf("the jobs have stopped; trying again: %v", err)
			time.Sleep(time.Second)
		}
	}
}
