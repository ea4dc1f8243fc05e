package main

import (
	"context"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
)

// busyPerProcessor is the number of goroutines that compute on each processor in a busy case.
const busyPerProcessor = 4

// busyTurns is how many times longer a busy turn is, because each lock takes about 200 ms.
const busyTurns = 4

// busyPause is the longest pause before each lock of a busy case. It keeps the callers from
// moving in step, which a service's requests do not.
const busyPause = 20 * time.Millisecond

// loopWhileBusy locks and unlocks for about d beside goroutines that compute. Callers then mostly
// wait for a processor, so the tally counts each operation with the time of the median one.
func (c lockCase) loopWhileBusy(
	ctx context.Context, lib *peers.Library, client peers.Client, d time.Duration,
) tally {
	defer compute(busyPerProcessor * runtime.GOMAXPROCS(0))()
	var failed atomic.Int64
	var callers sync.WaitGroup
	times, start := make([][]time.Duration, c.callers), time.Now()
	for caller := range c.callers {
		callers.Go(func() {
			for done := false; !done; done = time.Since(start) >= d || ctx.Err() != nil {
				sleep.For(ctx, rand.N(busyPause))
				began := time.Now()
				if peers.LockUnlock(ctx, client, lib.Key(c.label, caller)) == nil {
					times[caller] = append(times[caller], time.Since(began))
				} else {
					failed.Add(1)
				}
			}
		})
	}
	callers.Wait()
	all := slices.Concat(times...)
	return tally{operations: int64(len(all)), failed: failed.Load(),
		busy: stats.Median(all) * time.Duration(len(all))}
}

// compute starts goroutines that never block. They end with the call of stop.
func compute(goroutines int) (stop func()) {
	var stopped atomic.Bool
	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for !stopped.Load() {
			}
		})
	}
	return func() {
		stopped.Store(true)
		all.Wait()
	}
}

// dialYielding opens a connection whose reader waits for a processor before each reply, as it does
// on a network. On loopback, the kernel often runs the server before the client reads. A lock then
// takes 0.1 ms or 200 ms by chance, and so does the median.
func dialYielding(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &yieldingConn{Conn: conn}, nil
}

type yieldingConn struct {
	net.Conn
	wrote atomic.Bool // since the last read
}

func (c *yieldingConn) Write(b []byte) (int, error) {
	c.wrote.Store(true)
	return c.Conn.Write(b)
}

func (c *yieldingConn) Read(b []byte) (int, error) {
	if c.wrote.Swap(false) {
		runtime.Gosched()
	}
	return c.Conn.Read(b)
}
