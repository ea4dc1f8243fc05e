package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/bare"
	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A lockCase is one configuration for measuring a lock and its unlock without contention.
type lockCase struct {
	label   string
	nodes   redisproc.Nodes
	callers int
	pause   time.Duration // of the only caller after each unlock; not counted
	names   naming
}

// A naming says which names a caller locks.
type naming int

const (
	oneName  naming = iota // the same in each operation
	newNames               // as with a lock for each order
)

// occasional is the pause before an occasional lock. Each turn of that case is one lock of a new
// name, so that the table shows the median lock.
const occasional = 100 * time.Millisecond

// loneTurn is the length of a single caller's turn. Short turns expose all libraries to the same
// noise. Many callers need a longer turn to reach their steady state.
const loneTurn = 50 * time.Millisecond

// locks is the suite of that name.
func locks(ctx context.Context, r *run) (t report.Table, err error) {
	r.rounds, r.duration = cmp.Or(r.rounds, 5), cmp.Or(r.duration, 700*time.Millisecond)
	t = report.Table{
		Title: "Lock and unlock without contention", Columns: turnColumns,
		Method: fmt.Sprintf("An operation is one lock and its unlock. All callers are in one"+
			" process, and each has its own names. Each library runs for %v in each of %d rounds,"+
			" in random order; a single caller does so in turns of %v. \"own client\" passes"+
			" go-redis clients with default options in Config.Redis, instead of Config.Addrs."+
			" \"same commands\" sends quorumlock's commands to all nodes without a library."+
			" \"bare scripts\" asks only a majority, without the restart guard. With"+
			" \"fsync\", the node has appendfsync always. An occasional lock has a new name, and"+
			" follows %v of idleness.", r.duration, r.rounds, loneTurn, occasional),
	}
	durable, err := r.startNodes(ctx, 1,
		redisproc.WithConfig("appendonly yes", "appendfsync always"))
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, durable.Close()) }()
	for _, c := range []lockCase{
		{"1 node, occasional", r.nodes[:1], 1, occasional, newNames},
		{"3 nodes, 1 caller, 5 ms apart", r.nodes[:3], 1, 5 * time.Millisecond, oneName},
		{"5 nodes, 1 caller, 5 ms apart", r.nodes, 1, 5 * time.Millisecond, oneName},
		{"5 nodes, 1 caller", r.nodes, 1, 0, oneName},
		{"5 nodes, 64 callers", r.nodes, 64, 0, oneName},
		{"5 nodes, 64 callers, new names", r.nodes, 64, 0, newNames},
		{"5 nodes, 512 callers", r.nodes, 512, 0, oneName},
		{"1 node, 1 caller", r.nodes[:1], 1, 0, oneName},
		{"1 node, 64 callers", r.nodes[:1], 64, 0, oneName},
		{"1 node, fsync, 1 caller", durable, 1, 0, oneName},
		{"1 node, fsync, 64 callers", durable, 64, 0, oneName},
	} {
		if !strings.Contains(c.label, r.only) {
			continue
		}
		turns := *r
		if c.callers == 1 {
			turns.duration = min(r.duration, max(loneTurn, c.pause))
			turns.rounds *= int(r.duration / turns.duration)
		}
		if c.pause == occasional { // single locks vary so much that a median needs about 100
			turns.rounds *= 3
		}
		all, err := c.open(ctx, r.libraries)
		if err == nil {
			err = turns.takeTurns(ctx, &t, c.label, c.nodes, all)
		}
		if err := errors.Join(err, closeAll(all)); err != nil {
			return t, err
		}
	}
	return t, nil
}

// open returns the libraries and the baselines. The caller closes them, even after an error.
func (c lockCase) open(ctx context.Context, libs []peers.Library) (all []contestant, err error) {
	libs = slices.Insert(slices.Clone(libs), 1, peers.OwnClient())
	if len(c.nodes) == 1 {
		libs = append(libs, peers.Redislock())
	}
	for _, lib := range append(libs, bare.SameCommands(), bare.Scripts()) {
		client, err := lib.Open(ctx, c.nodes.Addrs(), nil)
		if err != nil {
			return all, err
		}
		all = append(all, contestant{lib.Name, lib.PlainCommands,
			func(ctx context.Context, d time.Duration) tally { return c.loop(ctx, &lib, client, d) },
			client.Close})
		if err := peers.WarmUp(ctx, client, lib.Key("warm up", c.label)); err != nil {
			return all, err
		}
	}
	return all, nil
}

// lockAfterPause times one occasional lock.
func lockAfterPause(ctx context.Context, client peers.Client, name string) tally {
	sleep.For(ctx, occasional)
	start := time.Now()
	if peers.LockUnlock(ctx, client, name) != nil {
		return tally{failed: 1}
	}
	return tally{operations: 1, busy: time.Since(start)}
}

// loop locks and unlocks for about d.
func (c lockCase) loop(
	ctx context.Context, lib *peers.Library, client peers.Client, d time.Duration,
) tally {
	if c.pause == occasional {
		return lockAfterPause(ctx, client, lib.Key(c.label, time.Now().UnixNano()))
	}
	var pairs, failed, paused atomic.Int64
	var callers sync.WaitGroup
	start := time.Now()
	for caller := range c.callers {
		callers.Go(func() {
			name := lib.Key(c.label, caller)
			for time.Since(start) < d && ctx.Err() == nil {
				if c.names == newNames {
					name = lib.Key(c.label, rand.Int64())
				}
				if peers.LockUnlock(ctx, client, name) == nil {
					pairs.Add(1)
				} else {
					failed.Add(1)
				}
				if c.pause > 0 {
					from := time.Now()
					sleep.For(ctx, c.pause)
					paused.Add(int64(time.Since(from)))
				}
			}
		})
	}
	callers.Wait()
	return tally{operations: pairs.Load(), failed: failed.Load(),
		busy: time.Since(start) - time.Duration(paused.Load())}
}
