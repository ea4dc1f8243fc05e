package redlock

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum"
)

// init registers the hooks in package bridge. They give redlocktest, schedule and the command
// access to a Client's internals without exported names.
func init() {
	bridge.NewClient = func(config any, nodes []redisnode.Node, clk clock.Clock) (any, error) {
		cfg := config.(Config)
		cfg.Redis, cfg.Addrs, cfg.Clients, cfg.Clusters = nil, nil, nil, nil
		for _, node := range nodes {
			cfg.Addrs = append(cfg.Addrs, node.Name())
		}
		cfg, err := cfg.withDefaults()
		if err != nil {
			return nil, err
		}
		return newClient(cfg, nodes, clk), nil
	}
	bridge.NewReadOnlyClient = func(config any) (any, error) {
		cfg := config.(Config)
		cfg.readOnly = true
		return New(cfg)
	}
	bridge.InspectRun = func(ctx context.Context, client any, job string) (any, error) {
		return client.(*Client).inspectRun(ctx, job)
	}
	bridge.Open = func(client any) bridge.Access {
		c, _ := client.(*Client)
		if !c.initialized() {
			return bridge.Access{}
		}
		return c.access()
	}
}

// access returns the internals of c that package bridge offers to other packages.
func (c *Client) access() bridge.Access {
	return bridge.Access{
		Engine: c.engine, Clock: c.clock, Logger: c.log, Identity: c.cfg.Identity,
		NodeTimeout: c.cfg.NodeTimeout, TTL: c.cfg.TTL, MaxTTL: c.cfg.MaxTTL,
		DriftFactor: c.cfg.driftFactor(true), Done: c.closing, Lists: c.lists.watch,
		Lock: c.lockReserved,
		Waiting: func(name string) error {
			if last := c.queues.last(name); last != nil {
				return last
			}
			return nil
		},
		Hold:        func(lock any) *quorum.Hold { return lock.(*Lock).hold },
		Error:       func(op, name string, f bridge.Failure) error { return c.noQuorumError(op, name, f) },
		Predecessor: func(lock any) *bridge.Holder { return lock.(*Lock).predecessor },
		KeepFor:     func(lock any, d time.Duration) { lock.(*Lock).keepFor(d) },
		Explain:     explain,
	}
}

// keepFor implements bridge.Access.KeepFor.
func (l *Lock) keepFor(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.options.minHold = l.client.clock.Now().Since(l.wonAt) + d
}

// lockReserved is TryLock or Lock for a reserved name, which begins with "ql:".
func (c *Client) lockReserved(
	ctx context.Context, name string, wait bool, options ...LockOption,
) (*Lock, error) {
	o, err := c.options(options)
	if err != nil {
		return nil, err
	}
	if err := c.registerCall(ctx, "lock", name); err != nil {
		return nil, err
	}
	defer c.calls.Done()
	if wait {
		return c.waitFor(ctx, name, o)
	}
	return c.tryOnce(ctx, name, o, schedulerOrder)
}

// schedulerOrder is the queue order of the scheduler's tries. They go before the application's
// tries, because this replica has already been chosen to run the tick.
const schedulerOrder = -time.Hour
