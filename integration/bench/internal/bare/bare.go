// Package bare has the baselines for lock benchmarks. They send the nodes' scripts in pipelined
// batches through go-redis, and make no decisions: they have no timers, retries or renewals.
package bare

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
)

// Scripts returns the baseline that does the least: it asks only a majority of the nodes, and has
// no restart guard.
func Scripts() peers.Library {
	return peers.Library{Name: "bare scripts",
		Open: func(ctx context.Context, addrs []string, dial peers.Dialer) (peers.Client, error) {
			majority := vote.Majority(len(addrs))
			return open(ctx, addrs[:majority], dial, majority)
		}}
}

// SameCommands returns the baseline that sends exactly quorumlock's commands to all nodes, and
// waits for a majority. The nodes must have been admitted.
func SameCommands() peers.Library {
	return peers.Library{Name: "same commands",
		Open: func(ctx context.Context, addrs []string, dial peers.Dialer) (peers.Client, error) {
			c, err := open(ctx, addrs, dial, vote.Majority(len(addrs)))
			if err != nil {
				return nil, err
			}
			for _, n := range c.nodes {
				if n.identity, err = n.client.HGet(ctx, keyspace.Node, "id").Result(); err != nil {
					return nil, errors.Join(err, c.Close())
				}
			}
			return c, nil
		}}
}

// A client sends each request to all of its nodes.
type client struct {
	commands *command.Builder
	nodes    []*node
	needed   int          // the replies that a request waits for
	callers  atomic.Int32 // between the start of TryLock and the end of Unlock
	locks    atomic.Int64 // numbers the owner tokens
}

// open connects to the nodes and loads the scripts.
func open(ctx context.Context, addrs []string, dial peers.Dialer, needed int) (*client, error) {
	c := &client{commands: command.NewBuilder("", redlock.DefaultTTL), needed: needed}
	for _, addr := range addrs {
		n := &node{client: redis.NewClient(&redis.Options{Addr: addr, Dialer: dial, Protocol: 2}),
			callers: &c.callers}
		c.nodes = append(c.nodes, n)
		for _, s := range []*script.Script{script.Acquire, script.Release} {
			err := errors.Join(n.client.ScriptLoad(ctx, s.Text).Err(),
				n.client.ScriptLoad(ctx, s.Many.Text).Err())
			if err != nil {
				return nil, errors.Join(err, c.Close())
			}
		}
	}
	return c, nil
}

// Close waits for the requests to a slow minority, and closes the connections.
func (c *client) Close() (err error) {
	for _, n := range c.nodes {
		n.flushes.Wait()
		err = errors.Join(err, n.client.Close())
	}
	return err
}

// Lock is not supported, because waiting needs decisions.
func (c *client) Lock(context.Context, string) (peers.Lock, error) {
	return nil, errors.ErrUnsupported
}

// A lock has the commands that take and release it.
type lock struct {
	client      *client
	name, token string
	proposed    uint64
	acquire     command.AcquireBuffer
	release     command.ReleaseBuffer
}

// TryLock fails if one of the first replies is no grant.
func (c *client) TryLock(_ context.Context, name string) (peers.Lock, error) {
	c.callers.Add(1)
	l := &lock{client: c, name: name, proposed: uint64(time.Now().UnixMicro()),
		token: "bare/" + strconv.FormatInt(c.locks.Add(1), 10)}
	acquire := c.commands.Acquire(&l.acquire, name, &l.token, redlock.DefaultTTL, &l.proposed)
	if err := c.send(acquire); err != nil {
		c.callers.Add(-1)
		return nil, err
	}
	return l, nil
}

// Unlock fails if one of the first replies is no release.
func (l *lock) Unlock(context.Context) error {
	defer l.client.callers.Add(-1)
	const silent = false
	return l.client.send(l.client.commands.Release(&l.release, l.name, l.token, 0, silent))
}

// send waits until enough nodes have run the command.
func (c *client) send(cmd *script.Command) error {
	r := &request{command: cmd, answered: make(chan error, 1)}
	r.missing.Store(int32(c.needed))
	if len(c.nodes) == 1 && c.callers.Load() == 1 {
		c.nodes[0].send([]*request{r}) // a lone caller needs no other goroutine
		return <-r.answered
	}
	for _, n := range c.nodes {
		n.enqueue(r)
	}
	return <-r.answered
}

// A request is a command that waits for its replies.
type request struct {
	command  *script.Command
	missing  atomic.Int32 // the successes that it still needs
	answered chan error   // gets the result; a later one is dropped
}

// answer counts the reply or the error of one node.
func (r *request) answer(reply string, err error) {
	if err == nil && (reply == "" || reply[0] != script.Done) {
		err = fmt.Errorf("bare: answered %q", reply)
	}
	if err != nil || r.missing.Add(-1) == 0 {
		select {
		case r.answered <- err:
		default:
		}
	}
}
