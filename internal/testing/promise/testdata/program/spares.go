package main

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

// onEachNode sends a command to the nodes.
func onEachNode(ctx context.Context, addrs []string, command ...any) (err error) {
	for _, addr := range addrs {
		node := redis.NewClient(&redis.Options{Addr: addr})
		err = errors.Join(err, node.Do(ctx, command...).Err(), node.Close())
	}
	return err
}

// allowEviction makes new clients keep spares. The nodes have no maxmemory, so they evict nothing.
func allowEviction(ctx context.Context, addrs []string) error {
	return onEachNode(ctx, addrs, "CONFIG", "SET", "maxmemory-policy", "volatile-lru")
}

// leaveSpare leaves a lock of which only the spare and the top remain: stored format 11. Its token
// is far ahead of the clocks, so that only the top can make the next one larger.
func leaveSpare(ctx context.Context, addrs []string, r *Record) error {
	const counter, lead = "ql:h:evicted", 20 * time.Minute
	err := errors.Join(allowEviction(ctx, addrs),
		onEachNode(ctx, addrs, "HSET", counter, "token", time.Now().Add(lead).UnixMicro()))
	if err != nil {
		return err
	}
	client, err := connect(addrs, "gone")
	if err != nil {
		return err
	}
	lock, err := client.Lock(ctx, "evicted")
	if err != nil {
		return err
	}
	r.EvictedToken = lock.Token()
	if _, err := lock.Detach(); err != nil { // a renewal would set the key again
		return err
	}
	time.Sleep(time.Second / 2) // until every node has caught up with the majority
	return onEachNode(ctx, addrs, "DEL", "evicted", counter)
}
