package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// nodes is the size of a cluster. restarted lists how many nodes an episode may restart.
const nodes = 5

var restarted = []int{1, 2, 3, 5}

// A cluster is five nodes and the clients that compete on them. Clusters share nothing.
type cluster struct {
	settings settings
	servers  redisproc.Nodes
	clients  []*redlock.Client
	random   *rand.Rand // for the episodes; used by one goroutine
	checker  *checker
	episodes [nodes + 1]int // by how many nodes were restarted
}

func newCluster(ctx context.Context, s settings, number uint64) (*cluster, error) {
	servers, err := redisproc.Start(ctx, nodes)
	if err != nil {
		return nil, err
	}
	c := &cluster{settings: s, servers: servers, random: rand.New(rand.NewPCG(s.seed, number)),
		checker: newChecker()}
	for i := range s.clients {
		client, err := redlock.New(redlock.Config{
			Addrs: servers.Addrs(), TTL: s.ttl, Identity: fmt.Sprintf("client-%d", i),
			DisableRestartGuard: !s.guard, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return nil, errors.Join(err, c.close())
		}
		c.clients = append(c.clients, client)
	}
	return c, nil
}

func (c *cluster) close() error {
	var errs []error
	for _, client := range c.clients {
		// Close fails if a node is down. Its keys then expire after a TTL, which is fine here.
		_ = client.Close()
	}
	return errors.Join(append(errs, c.servers.Close())...)
}

// run lets the clients compete and runs episodes until none are left, or until it finds an expected
// violation.
func (c *cluster) run(ctx context.Context, left *atomic.Int64, done func()) error {
	ctx, cancel := context.WithCancel(ctx)
	var contending sync.WaitGroup
	defer contending.Wait()
	defer cancel()
	for i, client := range c.clients {
		for n := range c.settings.names {
			k := contender{client: client, checker: c.checker, name: fmt.Sprintf("name-%d", n),
				ttl: c.settings.ttl, random: rand.New(rand.NewPCG(c.random.Uint64(), uint64(i)))}
			contending.Go(func() { k.compete(ctx) })
		}
	}
	for ctx.Err() == nil && left.Add(-1) >= 0 {
		if err := c.episode(ctx); err != nil {
			return err
		}
		done()
		if c.settings.expect && c.checker.violated() {
			return nil
		}
	}
	// Wait for the consequences of the last episode.
	pause(ctx, 2*c.settings.ttl)
	return nil
}

// episode waits until locks are held, and then restarts nodes empty at a random time. One episode
// in four does not wait, so that restarts also happen while nodes are in quarantine.
func (c *cluster) episode(ctx context.Context) error {
	if c.random.IntN(4) > 0 && !c.checker.awaitHolder(ctx, c.settings.names) {
		return nil
	}
	pause(ctx, c.upTo(c.settings.ttl/2))
	if ctx.Err() != nil {
		return nil
	}
	count := restarted[c.random.IntN(len(restarted))]
	c.episodes[count]++
	return c.restartEmpty(c.random.Perm(nodes)[:count])
}

// restartEmpty kills nodes and restarts them without their data, all at once or in quick
// succession.
func (c *cluster) restartEmpty(which []int) error {
	var spread time.Duration
	if c.random.IntN(2) == 0 {
		spread = c.settings.ttl / 8
	}
	errs := make([]error, len(which))
	var restarts sync.WaitGroup
	for i, node := range which {
		after, down := c.upTo(spread), c.upTo(c.settings.ttl/16)
		restarts.Go(func() {
			time.Sleep(after)
			err := c.servers[node].Kill()
			time.Sleep(down)
			errs[i] = errors.Join(err, c.servers[node].Restart(true))
		})
	}
	restarts.Wait()
	return errors.Join(errs...)
}

// upTo returns a random duration below d.
func (c *cluster) upTo(d time.Duration) time.Duration { return upTo(c.random, d) }

func upTo(random *rand.Rand, d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return time.Duration(random.Int64N(int64(d)))
}

// pause waits for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
