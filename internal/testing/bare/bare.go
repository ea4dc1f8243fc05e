// Package bare is the baseline for lock benchmarks. It sends the nodes' scripts in full, pipelined
// batches, from a loop that makes no decisions, keeps no state and waits for no other node. A
// library that sends the same requests cannot be faster.
package bare

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// Scripts runs the lock scripts on a set of nodes.
type Scripts struct {
	nodes       []*redis.Client
	maxInFlight int // batches per node
}

// A Dialer connects to a node, as redis.Options.Dialer does.
type Dialer func(ctx context.Context, network, addr string) (net.Conn, error)

// remoteInFlight is the number of batches in flight to a distant node. With only one, a caller
// would wait as long for the previous batch as for its own. More than 8 gave no gain with 64 or 512
// callers.
const remoteInFlight = 16

// Open connects to the nodes and loads the scripts. If dial is not nil, the nodes are treated as
// distant: see RunCallers.
func Open(ctx context.Context, addrs []string, dial Dialer) (*Scripts, error) {
	b := &Scripts{maxInFlight: 1}
	if dial != nil {
		b.maxInFlight = remoteInFlight
	}
	for _, addr := range addrs {
		client := redis.NewClient(&redis.Options{Addr: addr, Dialer: dial, Protocol: 2,
			PoolSize: 2 * b.maxInFlight})
		b.nodes = append(b.nodes, client)
		if err := connect(ctx, client, b.maxInFlight); err != nil {
			return nil, errors.Join(err, b.Close())
		}
		for _, s := range []*script.Script{script.Acquire, script.Release} {
			if err := client.ScriptLoad(ctx, s.Many.Text).Err(); err != nil {
				return nil, errors.Join(err, b.Close())
			}
		}
	}
	return b, nil
}

// connect opens connections in advance, so that none is opened during a measurement.
func connect(ctx context.Context, client *redis.Client, count int) error {
	errs := make([]error, count)
	conns := make([]*redis.Conn, count)
	var wg sync.WaitGroup
	for i := range conns {
		conns[i] = client.Conn()
		wg.Go(func() { errs[i] = conns[i].Ping(ctx).Err() })
	}
	wg.Wait()
	for _, conn := range conns {
		errs = append(errs, conn.Close())
	}
	return errors.Join(errs...)
}

// Close closes the connections.
func (b *Scripts) Close() error {
	var errs []error
	for _, client := range b.nodes {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}

// Run locks and unlocks one name per caller on each node, for about d or until ctx ends. It returns
// the number of lock-and-unlock pairs and the first error. The nodes run independently, so pairs is
// their mean.
func (b *Scripts) Run(
	ctx context.Context, callers int, d time.Duration,
) (pairs float64, err error) {
	var parts atomic.Int64
	var first sync.Once
	start := time.Now()
	var wg sync.WaitGroup
	for _, client := range b.nodes {
		wg.Go(func() {
			all := newPipelines(callers)
			for time.Since(start) < d && ctx.Err() == nil {
				if failed := all.run(ctx, client); failed != nil {
					first.Do(func() { err = failed })
					return
				}
				parts.Add(int64(callers))
			}
		})
	}
	wg.Wait()
	return float64(parts.Load()) / float64(len(b.nodes)), err
}

// pipelines are the prebuilt script calls that lock and unlock a set of names.
type pipelines struct {
	locks, unlocks [][]any
	fencing        []*uint64 // proposed fencing tokens; incremented on each run
}

func newPipelines(names int) *pipelines {
	r := &pipelines{}
	for from := 0; from < names; from += script.MaxMany {
		lock := newCall(script.Acquire)
		unlock := newCall(script.Release)
		for i := from; i < min(from+script.MaxMany, names); i++ {
			name, token := fmt.Sprintf("bare/%d/%d", names, i), quorum.NewToken("bare")
			fencing := uint64(time.Now().UnixMicro())
			r.fencing = append(r.fencing, &fencing)
			lock.add([]any{name, "ql:h:" + name}, []any{token, &fencing})
			unlock.add([]any{name, "ql:free:" + name}, []any{token})
		}
		r.locks = append(r.locks, lock.args(acquireKeys, acquireArgs))
		r.unlocks = append(r.unlocks, unlock.args(nil, releaseArgs))
	}
	return r
}

// run sends one pipeline that locks and one that unlocks, and checks all replies.
func (r *pipelines) run(ctx context.Context, client *redis.Client) error {
	for _, fencing := range r.fencing {
		*fencing++
	}
	for _, calls := range [][][]any{r.locks, r.unlocks} {
		pipe := client.Pipeline()
		var answers []*redis.StringSliceCmd
		for _, args := range calls {
			c := redis.NewStringSliceCmd(ctx, args...)
			answers = append(answers, c)
			if err := pipe.Process(ctx, c); err != nil {
				return err
			}
		}
		if _, err := pipe.Exec(ctx); err != nil {
			return err
		}
		if err := allDone(answers); err != nil {
			return err
		}
	}
	return nil
}

// allDone returns an error unless every lock was granted or released.
func allDone(answers []*redis.StringSliceCmd) error {
	for _, c := range answers {
		for _, reply := range c.Val()[1:] {
			if reply == "" || reply[0] != script.Done {
				return fmt.Errorf("bare scripts: answered %q", reply)
			}
		}
	}
	return nil
}

const week = 7 * 24 * time.Hour

// Keys and arguments that all locks share. The restart guard is off.
var (
	acquireKeys = []any{"ql:node"}
	acquireArgs = []any{"10000", "15000000", (week / 2).Microseconds(), week.Milliseconds(), "",
		"30000", "30000"}
	releaseArgs = []any{"0", ""}
)

// A call builds one script call for many locks.
type call struct {
	script              *script.Script
	keys, others        []any // of the first lock, and of the following locks
	ownArgs, othersArgs []any
}

func newCall(s *script.Script) *call { return &call{script: s} }

func (c *call) add(keys, args []any) {
	if c.keys == nil {
		c.keys, c.ownArgs = keys, args
		return
	}
	c.others, c.othersArgs = append(c.others, keys...), append(c.othersArgs, args...)
}

// args returns the complete command, including the keys and arguments that all locks share.
func (c *call) args(sharedKeys, sharedArgs []any) []any {
	keys := len(c.keys) + len(sharedKeys) + len(c.others)
	all := []any{"evalsha", c.script.Many.SHA, keys}
	for _, part := range [][]any{c.keys, sharedKeys, c.others, c.ownArgs, sharedArgs,
		c.othersArgs} {
		all = append(all, part...)
	}
	return all
}
