package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/bare"
	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/delay"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A lockCase is one configuration for measuring a lock and its unlock without contention.
type lockCase struct {
	label   string
	nodes   redisproc.Nodes
	callers int
	pause   time.Duration // of the only caller after each unlock; not counted
	names   naming

	roundTrip time.Duration // added to that of loopback
	busy      bool          // other goroutines keep all processors busy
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

// lockCases returns the cases of the suite. five has default settings, and durable has fsync.
func lockCases(five, durable redisproc.Nodes) []lockCase {
	one, three := five[:1], five[:3]
	const apart, away = 5 * time.Millisecond, time.Millisecond
	return []lockCase{
		{label: "1 node, 1 ms away, 1 caller", nodes: one, callers: 1, roundTrip: away},
		{label: "1 node, 1 ms away, 64 callers", nodes: one, callers: 64, roundTrip: away},
		{label: "3 nodes, 1 ms away, 1 caller", nodes: three, callers: 1, roundTrip: away},
		{label: "3 nodes, 1 ms away, 64 callers", nodes: three, callers: 64, roundTrip: away},
		{label: "1 node, busy, 1 caller", nodes: one, callers: 1, busy: true},
		{label: "1 node, busy, 8 callers", nodes: one, callers: 8, busy: true},
		{label: "3 nodes, busy, 8 callers", nodes: three, callers: 8, busy: true},
		{label: "1 node, occasional", nodes: one, callers: 1, pause: occasional, names: newNames},
		{label: "3 nodes, 1 caller, 5 ms apart", nodes: three, callers: 1, pause: apart},
		{label: "5 nodes, 1 caller, 5 ms apart", nodes: five, callers: 1, pause: apart},
		{label: "5 nodes, 1 caller", nodes: five, callers: 1},
		{label: "5 nodes, 64 callers", nodes: five, callers: 64},
		{label: "5 nodes, 64 callers, new names", nodes: five, callers: 64, names: newNames},
		{label: "5 nodes, 512 callers", nodes: five, callers: 512},
		{label: "1 node, 1 caller", nodes: one, callers: 1},
		{label: "1 node, 64 callers", nodes: one, callers: 64},
		{label: "1 node, fsync, 1 caller", nodes: durable, callers: 1},
		{label: "1 node, fsync, 64 callers", nodes: durable, callers: 64},
	}
}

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
			" follows %v of idleness. \"1 ms away\" adds that round trip in a dialer, so all"+
			" libraries get go-redis clients. These have a connection for each caller, except"+
			" for \"own client\" and \"default pool\". In a \"busy\" case, %d goroutines for each"+
			" processor compute without a pause, and a dialer makes each reply wait for a processor"+
			" as on a network, again with go-redis clients. Its time is that of the median operation"+
			" that succeeded. Its turns are %d times as long.",
			r.duration, r.rounds, loneTurn, occasional, busyPerProcessor, busyTurns),
	}
	durable, err := r.startNodes(ctx, 1,
		redisproc.WithConfig("appendonly yes", "appendfsync always"))
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, durable.Close()) }()
	for _, c := range lockCases(r.nodes, durable) {
		if !selects(r.only, c.label) {
			continue
		}
		turns := *r
		if c.busy {
			turns.duration *= busyTurns
		} else if c.callers == 1 {
			turns.duration = min(r.duration, max(loneTurn, c.pause))
			turns.rounds *= int(r.duration / turns.duration)
		}
		if c.pause == occasional { // single locks vary so much that a median needs about 100
			turns.rounds *= 3
		}
		all, err := c.open(ctx, c.libraries(r))
		if err == nil {
			err = turns.takeTurns(ctx, &t, c.label, c.nodes, all)
		}
		if err := errors.Join(err, closeAll(all)); err != nil {
			return t, err
		}
	}
	return t, nil
}

// libraries returns quorumlock, and then the selected ones of the other libraries and baselines.
func (c lockCase) libraries(r *run) []peers.Library {
	others := append([]peers.Library{peers.OwnClient()}, r.libraries[1:]...)
	if c.roundTrip > 0 {
		others = append(others, peers.RedsyncOnDefaultPool())
	}
	if len(c.nodes) == 1 {
		others = append(others, peers.Redislock())
	}
	others = slices.DeleteFunc(append(others, bare.SameCommands(), bare.Scripts()),
		func(lib peers.Library) bool { return !selects(r.onlyLibraries, lib.Name) })
	return slices.Insert(others, 0, r.libraries[0])
}

// open opens the libraries. The caller closes them, even after an error.
func (c lockCase) open(ctx context.Context, libs []peers.Library) (all []contestant, err error) {
	var dial peers.Dialer
	if c.roundTrip > 0 {
		dial = delay.New(c.roundTrip/2, c.roundTrip/2, delaySeed).Dial
	} else if c.busy {
		dial = dialYielding
	}
	for _, lib := range libs {
		client, err := lib.Open(ctx, c.nodes.Addrs(), dial)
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
	if c.busy {
		return c.loopWhileBusy(ctx, lib, client, d)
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
