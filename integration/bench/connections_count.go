package main

import (
	"context"
	"errors"
	"regexp"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
)

// countEvery is the pause between two counts of a node's connections.
const countEvery = 5 * time.Millisecond

var (
	openConnections     = regexp.MustCompile(`connected_clients:(\d+)`)
	acceptedConnections = regexp.MustCompile(`total_connections_received:(\d+)`)
)

// A connectionCount is what a server has seen, apart from the connection that counts.
type connectionCount struct{ open, peak, accepted float64 }

// countConnections calls work. It returns how many connections are open afterwards, and how many
// were open at most and were accepted meanwhile. observer must have one connection.
func countConnections(
	ctx context.Context, observer *redis.Client, work func() error,
) (connectionCount, error) {
	before, err := readConnections(ctx, observer)
	if err != nil {
		return connectionCount{}, err
	}
	working, finish := context.WithCancel(ctx)
	var watching sync.WaitGroup
	var peak float64
	var watchErr error
	watching.Go(func() { peak, watchErr = mostOpen(working, observer) })
	workErr := work()
	finish()
	watching.Wait()
	after, err := readConnections(ctx, observer)
	count := connectionCount{open: after.open, peak: max(peak, after.open),
		accepted: after.accepted - before.accepted}
	return count, errors.Join(workErr, watchErr, err)
}

// mostOpen counts the open connections until ctx ends, and returns the highest count.
func mostOpen(ctx context.Context, observer *redis.Client) (most float64, err error) {
	for ctx.Err() == nil {
		sleep.For(ctx, countEvery)
		now, err := readConnections(context.WithoutCancel(ctx), observer)
		if err != nil {
			return 0, err
		}
		most = max(most, now.open)
	}
	return most, nil
}

func readConnections(ctx context.Context, observer *redis.Client) (connectionCount, error) {
	info, err := observer.Info(ctx).Result()
	return connectionCount{open: sumField(openConnections, info) - 1,
		accepted: sumField(acceptedConnections, info)}, err
}
