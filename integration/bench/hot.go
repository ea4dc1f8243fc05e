package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/delay"
)

const (
	hotNodes     = 3
	hotRoundTrip = 5 * time.Millisecond
	hotDeadline  = 100 * time.Millisecond // of Lock
	hotTurn      = 11 * time.Second       // outlasts the default TTL of both libraries
	otherRate    = 10                     // calls a second for other names
)

// A hotCase is one load on a held name.
type hotCase struct {
	method string
	call   func(peers.Client, context.Context, string) (peers.Lock, error)
	rate   int // calls a second
}

var hotCases = []hotCase{
	{"TryLock", peers.Client.TryLock, 100},
	{"TryLock", peers.Client.TryLock, 1000},
	{"TryLock", peers.Client.TryLock, 10_000},
	{"Lock", lockBriefly, 100},
	{"Lock", lockBriefly, 1000},
	{"Lock", lockBriefly, 10_000},
}

func (c hotCase) String() string { return fmt.Sprintf("%s, %d/s", c.method, c.rate) }

func lockBriefly(c peers.Client, ctx context.Context, name string) (peers.Lock, error) {
	ctx, cancel := context.WithTimeout(ctx, hotDeadline)
	defer cancel()
	return c.Lock(ctx, name)
}

// hotName is the suite "hot".
func hotName(ctx context.Context, r *run) (report.Table, error) {
	r.duration = cmp.Or(r.duration, hotTurn)
	t := report.Table{
		Title: "A hot name",
		Method: fmt.Sprintf("One client holds and renews a lock on %d nodes, with a round trip of %v."+
			" For %v it also gets calls for that name, which do not wait for each other. Lock has a"+
			" deadline of %v. The client also takes and releases %d other names a second.",
			hotNodes, hotRoundTrip, r.duration, hotDeadline, otherRate),
		Columns: []report.Column{
			{Name: "case", Text: true},
			{Name: "library", Text: true},
			{Name: "calls"},
			{Name: "wrong", Help: "calls that won the name, or whose error does not say that it is held."},
			{Name: "lock", Text: true, Help: "whether the holder has kept or lost its lock."},
			{Name: "median", Help: "of the calls for the hot name, like p99."},
			{Name: "p99"},
			{Name: "others", Help: "the other names that were served, of those tried."},
			{Name: "commands/s", Help: "sent to all nodes together, also for the other names."},
		},
	}
	for _, c := range hotCases {
		if !selects(r.only, c.String()) {
			continue
		}
		for _, lib := range r.libraries[:2] { // quorumlock and redsync
			cells, err := c.measure(ctx, r, lib)
			if err != nil {
				return t, fmt.Errorf("%v, %s: %w", c, lib.Name, err)
			}
			t.Add(cells...)
		}
		r.progress("%v", c)
	}
	return t, nil
}

// measure returns the row of one library.
func (c hotCase) measure(ctx context.Context, r *run, lib peers.Library) ([]string, error) {
	nodes, name := r.nodes[:hotNodes], lib.Key("hot", c)
	network := delay.New(hotRoundTrip/2, hotRoundTrip/2, delaySeed)
	client, err := lib.Open(ctx, nodes.Addrs(), network.Dial)
	if err != nil {
		return nil, err
	}
	defer client.Close() // an overloaded client may fail to release its locks
	lock, err := client.Lock(ctx, name)
	if err = errors.Join(err, resetCommandStats(ctx, nodes)); err != nil {
		return nil, err
	}
	stopKeeping := peers.Keep(ctx, lock)
	var hot, others openLoad
	var loads sync.WaitGroup
	loads.Go(func() {
		others.run(ctx, otherRate, r.duration, func(i int) bool {
			return peers.LockUnlock(ctx, client, lib.Key("other", c, i)) == nil
		})
	})
	hot.run(ctx, c.rate, r.duration, func(int) bool {
		won, err := c.call(client, ctx, name)
		if err == nil {
			_ = peers.Release(ctx, won) // the win already counts as wrong
		}
		return peers.IsHeld(err)
	})
	loads.Wait()
	outcome := "lost"
	if kept := stopKeeping(); kept {
		outcome = "kept"
	}
	commands, err := readCommandStats(ctx, nodes)
	return []string{c.String(), lib.Name, fmt.Sprint(len(hot.took)),
		fmt.Sprint(len(hot.took) - hot.right), outcome, hot.quantile(0.5), hot.quantile(0.99),
		fmt.Sprintf("%d/%d", others.right, len(others.took)),
		fixed(float64(commands.sent(lib.PlainCommands))/r.duration.Seconds(), 0)}, err
}

// An openLoad makes calls at a fixed rate, however long they take.
type openLoad struct {
	mu    sync.Mutex // guards the fields below during run
	took  []time.Duration
	right int
}

// run starts calls for d, and waits for them. Each call reports whether its result is right.
func (l *openLoad) run(ctx context.Context, rate int, d time.Duration, call func(i int) bool) {
	var calls sync.WaitGroup
	defer calls.Wait()
	start, interval := time.Now(), time.Second/time.Duration(rate)
	for i := 0; time.Duration(i)*interval < d && ctx.Err() == nil; i++ {
		if wait := time.Duration(i)*interval - time.Since(start); wait > 0 {
			sleep.For(ctx, wait)
		}
		calls.Go(func() {
			began := time.Now()
			right := call(i)
			took := time.Since(began)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.took = append(l.took, took)
			if right {
				l.right++
			}
		})
	}
}

func (l *openLoad) quantile(q float64) string {
	return fixed(stats.Quantile(l.took, q).Seconds()*1000, 1) + " ms"
}
