package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
)

// farDelay is the added round trip of a far client, as in another zone.
const farDelay = 2 * time.Millisecond

// A farConn puts the whole delay on its requests, so that the answer to a notification is late by a
// round trip too. Package delay would not delay the notification, which favors quorumlock.
type farConn struct{ net.Conn }

func dialFar(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return farConn{conn}, nil
}

func (c farConn) Write(p []byte) (int, error) {
	time.Sleep(farDelay)
	return c.Conn.Write(p)
}

// A fairnessCase describes clients that take one lock in a loop.
type fairnessCase struct {
	nodes, near, far int
	minHold, maxHold time.Duration
}

var fairnessCases = []fairnessCase{
	{1, 4, 0, time.Millisecond, 20 * time.Millisecond},
	{1, 1, 1, time.Millisecond, 20 * time.Millisecond},
	{1, 2, 2, time.Millisecond, time.Millisecond},
	{1, 2, 2, 20 * time.Millisecond, 20 * time.Millisecond},
	{5, 4, 0, time.Millisecond, 20 * time.Millisecond},
	{5, 2, 2, time.Millisecond, 20 * time.Millisecond},
}

func (c fairnessCase) String() string {
	return fmt.Sprintf("%d, %d+%d, %d-%d ms", c.nodes, c.near, c.far,
		c.minHold.Milliseconds(), c.maxHold.Milliseconds())
}

// fairness is the second table of the suite "handoff".
func fairness(ctx context.Context, r *run) (report.Table, error) {
	d := 3 * r.duration // long enough for many retries of a library that polls
	t := report.Table{
		Title: "Shares of one lock",
		Method: fmt.Sprintf("Each client holds the lock for a random time, and asks again at once."+
			" A far client's round trip is %v longer. bsm/redislock retries after 100 ms. The"+
			" libraries take turns for %v, in %d rounds; the table shows medians.",
			farDelay, d, r.rounds),
		Columns: []report.Column{
			{Name: "case", Text: true, Help: "nodes, near+far clients, and the time of a hold."},
			{Name: "library", Text: true},
			{Name: "worst wait", Help: "of any call, including one that the end of the turn cut off."},
			{Name: "smallest share", Help: "of any client's holds; 1 is an equal share."},
			{Name: "holds/s"},
		},
	}
	for _, c := range fairnessCases {
		if !selects(r.only, c.String()) {
			continue
		}
		if err := c.measure(ctx, r, &t, d); err != nil {
			return t, fmt.Errorf("%v: %w", c, err)
		}
		r.progress("%v", c)
	}
	return t, nil
}

// measure adds a row for each library.
func (c fairnessCase) measure(
	ctx context.Context, r *run, t *report.Table, d time.Duration,
) (err error) {
	libs, addrs := r.libraries, r.nodes[:c.nodes].Addrs()
	if c.nodes == 1 { // fail-fast makes no difference there
		libs = []peers.Library{libs[0], libs[1], peers.Redislock()}
	}
	groups := make([]contenders, len(libs))
	for i, lib := range libs {
		group := &groups[i]
		group.lib = lib
		defer func() { err = errors.Join(err, group.close()) }()
		err := errors.Join(group.open(ctx, addrs, c.near, nil), group.open(ctx, addrs, c.far, dialFar))
		if err != nil {
			return err
		}
	}
	samples := make([][]shares, len(libs))
	for round := range r.rounds {
		for i := range libs {
			i = (i + round) % len(libs)
			samples[i] = append(samples[i], c.compete(ctx, &groups[i], d))
		}
	}
	for i, s := range samples {
		t.Add(c.String(), libs[i].Name,
			fmt.Sprint(stats.MedianOf(s, func(s shares) time.Duration { return s.worstWait }).
				Milliseconds(), " ms"),
			fixed(stats.MedianOf(s, func(s shares) float64 { return s.smallest }), 2),
			fixed(stats.MedianOf(s, func(s shares) float64 { return s.holds })/d.Seconds(), 0))
	}
	return ctx.Err()
}

// shares is the result of one library's turn.
type shares struct {
	worstWait       time.Duration
	smallest, holds float64
}

// compete lets the clients take one lock in a loop, for d.
func (c fairnessCase) compete(ctx context.Context, group *contenders, d time.Duration) shares {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	name, n := group.lib.Key("shares", time.Now().UnixNano()), len(group.clients)
	holds, waits := make([]float64, n), make([]time.Duration, n)
	var callers sync.WaitGroup
	for i, client := range group.clients {
		callers.Go(func() {
			for ctx.Err() == nil {
				began := time.Now()
				lock, err := client.Lock(ctx, name)
				waits[i] = max(waits[i], time.Since(began))
				if err != nil { // Lock waits until ctx ends
					return
				}
				holds[i]++
				sleep.For(ctx, c.minHold+rand.N(c.maxHold-c.minHold+1))
				_ = peers.Release(ctx, lock) // a failure shows in the waits
			}
		})
	}
	callers.Wait()
	result := shares{worstWait: slices.Max(waits)}
	for _, count := range holds {
		result.holds += count
	}
	result.smallest = slices.Min(holds) * float64(n) / max(result.holds, 1)
	return result
}
