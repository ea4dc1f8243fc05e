package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/cpu"
	"github.com/quorumlock/quorumlock/internal/testing/delay"
	"github.com/quorumlock/quorumlock/internal/testing/fleet"
)

// nodes are the servers, with a connection to each for its counters.
type nodes struct {
	*fleet.Fleet
	counters []*redis.Client
}

func startNodes(ctx context.Context, count int) (*nodes, error) {
	f, err := fleet.Start(ctx, count)
	if err != nil {
		return nil, err
	}
	if !f.Real() {
		return nil, errors.Join(errors.New("install redis-server: its counters are needed"), f.Close())
	}
	n := &nodes{Fleet: f}
	n.counters = n.dial(0)
	return n, nil
}

func (n *nodes) close() error { return errors.Join(closeAll(n.counters), n.Close()) }

// dial makes a client for each node, with that delay added to a round trip.
func (n *nodes) dial(added time.Duration) (all []*redis.Client) {
	way := delay.New(added/2, added/2, 1)
	for _, addr := range n.Addrs() {
		all = append(all, redis.NewClient(&redis.Options{Addr: addr, Dialer: way.Dial, Protocol: 2}))
	}
	return all
}

func closeAll(clients []*redis.Client) (err error) {
	for _, c := range clients {
		err = errors.Join(err, c.Close())
	}
	return err
}

// roundTrip is the median time of a PING.
func (n *nodes) roundTrip(ctx context.Context, added time.Duration) (_ time.Duration, err error) {
	clients := n.dial(added)
	defer func() { err = errors.Join(err, closeAll(clients)) }()
	trips := make([]time.Duration, 51)
	for i := range trips {
		began := time.Now()
		if err := clients[0].Ping(ctx).Err(); err != nil {
			return 0, err
		}
		trips[i] = time.Since(began)
	}
	slices.Sort(trips)
	return trips[len(trips)/2].Round(shown), nil
}

// A cost is what all nodes together were sent, and the processor time of this process.
type cost struct {
	commands, messages float64
	used               time.Duration
}

var (
	scriptCalls = regexp.MustCompile(`cmdstat_eval(?:sha)?:calls=(\d+)`)
	reads       = regexp.MustCompile(`total_reads_processed:(\d+)`)
)

// count returns the cost of the span that begins at from.
func (n *nodes) count(ctx context.Context, from time.Time, span time.Duration) (c cost, err error) {
	sleepUntil(ctx, from)
	for _, node := range n.counters {
		if err := node.ConfigResetStat(ctx).Err(); err != nil {
			return c, fmt.Errorf("resetting the counters: %w", err)
		}
	}
	before := cpu.Used()
	sleepUntil(ctx, from.Add(span))
	c.used = cpu.Used() - before
	for _, node := range n.counters {
		info, err := node.Info(ctx, "all").Result()
		if err != nil {
			return c, fmt.Errorf("reading the counters: %w", err)
		}
		c.commands += sum(scriptCalls, info)
		c.messages += sum(reads, info) - 1 // this INFO
	}
	return c, nil
}

func sum(counter *regexp.Regexp, info string) (all float64) {
	for _, found := range counter.FindAllStringSubmatch(info, -1) {
		n, _ := strconv.ParseFloat(found[1], 64) // only digits
		all += n
	}
	return all
}

func sleepUntil(ctx context.Context, at time.Time) {
	select {
	case <-time.After(time.Until(at)):
	case <-ctx.Done():
	}
}
