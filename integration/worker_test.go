package integration

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/redlock"
)

// This file is the worker process for TestHistories. Each worker has several clients that lock,
// check, extend and release at random. They print every step at once, so nothing is missing if the
// process is killed.

// A workerConfig is passed to a worker in an environment variable. The worker is the test binary
// itself.
type workerConfig struct {
	Addrs   []string
	Names   []string
	Clients []int // their numbers in the history
	Seed    uint64
	TTL     time.Duration
}

const workerVariable = "QUORUMLOCK_HISTORY_WORKER"

// runWorker is the worker's main function. For each line of standard input, all clients read the
// nodes' clocks. It returns when that input is closed, so a worker never outlives the test.
func runWorker(text string) {
	var cfg workerConfig
	if err := json.Unmarshal([]byte(text), &cfg); err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	requests := make(chan struct{}, 1) // the test waits for each answer
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			requests <- struct{}{}
		}
		cancel()
		close(requests)
	}()
	write := func(e entry) {
		if err := json.NewEncoder(os.Stdout).Encode(e); err != nil { // one write, so lines do not mix
			log.Fatal(err)
		}
	}
	var clients []*recordingClient
	var running sync.WaitGroup
	for _, number := range cfg.Clients {
		c := &recordingClient{number: number, names: cfg.Names, write: write, ttl: cfg.TTL,
			random: rand.New(rand.NewPCG(cfg.Seed, uint64(number)))}
		client, err := redlock.New(redlock.Config{Addrs: cfg.Addrs, TTL: cfg.TTL,
			ConnectTimeout: cfg.TTL * 5 / 2, Observer: observeDirect(&c.direct),
			Identity: fmt.Sprint("client ", number), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			log.Fatal(err)
		}
		c.client = client
		clients = append(clients, c)
		// Connect one client at a time. Until a node has answered, each call and probe dials again,
		// and on a busy machine the proxies could not keep up with all clients.
		c.reachAllNodes(ctx)
		running.Go(func() {
			for ctx.Err() == nil {
				c.step(ctx)
			}
			client.Close()
		})
	}
	for range requests {
		for _, c := range clients {
			c.reachAllNodes(ctx)
			write(entry{Client: c.number, Kind: kindSynced})
		}
	}
	running.Wait()
}

// A recordingClient records when it believes that it holds a lock.
type recordingClient struct {
	client *redlock.Client
	number int
	names  []string
	ttl    time.Duration
	random *rand.Rand
	write  func(entry)
	direct atomic.Bool // see observeDirect
}

// reachAllNodes blocks until each node has answered once, or ctx ends. An answer includes the
// node's time.
func (c *recordingClient) reachAllNodes(ctx context.Context) {
	answered := map[string]bool{}
	for ctx.Err() == nil {
		status, _ := c.client.Inspect(ctx, c.names[0]) // PerNode has the errors
		for _, n := range status.PerNode {
			if n.Err == nil {
				answered[n.Node] = true
			}
		}
		if len(answered) == status.Nodes {
			return
		}
		select { // not idle, because c.random belongs to the goroutine that calls step
		case <-time.After(c.ttl / 8):
		case <-ctx.Done():
		}
	}
}

// step tries to get a lock, and on success holds it for a while.
func (c *recordingClient) step(ctx context.Context) {
	name := c.names[c.random.IntN(len(c.names))]
	var opts []redlock.LockOption
	if c.random.IntN(3) == 0 {
		opts = append(opts, redlock.WithoutRenewal())
	}
	e := entry{Client: c.number, Name: name, Call: monotonic.Now()}
	l, err := c.try(ctx, name, opts)
	e.Return = monotonic.Now()
	if err != nil {
		e.Kind, e.Contended = kindFailed, errors.Is(err, redlock.ErrHeld)
		if e.Contended {
			c.write(e)
			c.idle(ctx, c.ttl/20)
		} else { // no quorum: wait, or it would fail thousands of times
			e.Error = err.Error()
			c.write(e)
			c.idle(ctx, c.ttl)
		}
		return
	}
	e.Kind, e.Token = kindAcquired, l.Token()
	c.write(e)
	c.hold(ctx, l, e)
}

func (c *recordingClient) try(
	ctx context.Context, name string, opts []redlock.LockOption,
) (*redlock.Lock, error) {
	if c.random.IntN(2) == 0 {
		return c.client.TryLock(ctx, name, opts...)
	}
	ctx, cancel := context.WithTimeout(ctx, c.ttl/2)
	defer cancel()
	return c.client.Lock(ctx, name, opts...)
}

// hold checks the lock repeatedly, extends it at random, and then releases it. Most holds are
// short, but some outlast the TTL.
func (c *recordingClient) hold(ctx context.Context, l *redlock.Lock, last entry) {
	checks := c.random.IntN(6)
	if c.random.IntN(10) == 0 {
		checks = 40
	}
	for ; ; checks-- {
		if l.Remaining() > 0 && c.random.IntN(6) == 0 {
			extend := func() bool { return l.Extend(ctx) == nil }
			c.check(&last, extend)
		}
		isHeld := c.check(&last, func() bool { return l.Remaining() > 0 })
		if isHeld && checks > 0 {
			c.idle(ctx, c.ttl/15)
			continue
		}
		if isHeld {
			_ = l.Unlock(ctx)
		}
		c.write(entry{Client: c.number, Kind: kindEnded, Name: last.Name, Token: last.Token,
			Direct: c.direct.Swap(false), Call: last.Call, Return: monotonic.Now()})
		_ = l.Unlock(ctx)
		return
	}
}

// check returns the result of isHeld. It records a success, which becomes the hold's last entry.
func (c *recordingClient) check(last *entry, isHeld func() bool) bool {
	e := entry{Client: c.number, Kind: kindHeld, Name: last.Name, Token: last.Token,
		Call: monotonic.Now()}
	if !isHeld() {
		return false
	}
	e.Return = monotonic.Now()
	c.write(e)
	*last = e
	return true
}

// idle waits for a random time. It stands for work under the lock, or the pause between two
// attempts.
func (c *recordingClient) idle(ctx context.Context, limit time.Duration) {
	select {
	case <-time.After(time.Duration(c.random.Int64N(int64(limit)))):
	case <-ctx.Done():
	}
}
