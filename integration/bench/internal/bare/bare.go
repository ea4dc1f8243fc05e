// Package bare is the baseline for lock benchmarks. It sends the nodes' scripts in pipelined
// batches, and makes no decisions. A library that sends the same requests cannot be faster.
package bare

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// Scripts runs the lock scripts on a set of nodes.
type Scripts struct{ nodes []*redis.Client }

// Open connects to the nodes and loads the scripts.
func Open(ctx context.Context, addrs []string) (*Scripts, error) {
	b := &Scripts{}
	for _, addr := range addrs {
		client := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
		b.nodes = append(b.nodes, client)
		for _, s := range []*script.Script{script.Acquire, script.Release} {
			if err := client.ScriptLoad(ctx, s.Many.Text).Err(); err != nil {
				return nil, errors.Join(err, b.Close())
			}
		}
	}
	return b, nil
}

// Close closes the connections.
func (b *Scripts) Close() error {
	var errs []error
	for _, client := range b.nodes {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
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
