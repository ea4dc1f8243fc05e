package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// An outageCase kills or freezes one of five nodes for a time, while callers lock and unlock
// continuously.
type outageCase struct {
	fault    fault
	callers  int
	duration time.Duration // of the outage; the rate before it is measured for a sixth of that
}

// outageSamples is the number of evenly spaced usage samples during an outage.
const outageSamples = 6

// An outageResult is the result of one case.
type outageResult struct {
	params                 outageCase
	rateBefore, rateDuring float64       // pairs per second
	failed                 int64         // pairs that failed before and during the outage
	healthy                usage         // before the outage
	first, last            usage         // the first and the last sample during the outage
	maxGoroutines          int           // in any sample
	recovery               time.Duration // from the node's return until all nodes vote
	err                    error         // the first failure
}

// measureOutages starts five separate nodes for each case.
func (r *results) measureOutages(ctx context.Context, _ *cluster, progress progressFunc) error {
	for _, params := range r.suite.outages {
		result, err := params.measure(ctx)
		if err != nil {
			return fmt.Errorf("%s for %v: %w", params.fault, params.duration, err)
		}
		r.outages = append(r.outages, result)
		progress("%s for %v", params.fault, params.duration)
	}
	return nil
}

func (o outageCase) measure(ctx context.Context) (r outageResult, err error) {
	nodes, err := startNodes(ctx, defaultNodes)
	defer func() { err = errors.Join(err, nodes.Close()) }()
	if err != nil {
		return r, err
	}
	c, err := peers.OpenQuorumlock(nil)(ctx, nodes.Addrs(), nil)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	l := startLoad(ctx, c, o.callers)
	defer l.stop()

	r.params = o
	step := o.duration / outageSamples
	sleep.For(ctx, settleTime) // until the connections are open
	r.rateBefore = l.rate(ctx, step)
	r.healthy = usage{goroutines: runtime.NumGoroutine(), heap: liveHeap()}
	failing := nodes[len(nodes)-1]
	if err := o.fault.inject(failing); err != nil {
		return r, err
	}
	from, start := l.pairs.Load(), time.Now()
	for i := range outageSamples {
		sleep.For(ctx, time.Until(start.Add(time.Duration(i+1)*step)))
		r.last = usage{goroutines: runtime.NumGoroutine(), heap: liveHeap()}
		if i == 0 {
			r.first = r.last
		}
		r.maxGoroutines = max(r.maxGoroutines, r.last.goroutines)
	}
	r.rateDuring = float64(l.pairs.Load()-from) / time.Since(start).Seconds()
	r.failed, r.err = l.failures()
	if err := o.restore(ctx, nodes, failing); err != nil {
		return r, err
	}
	r.recovery, err = timeUntilAllVote(ctx, c.(*peers.Quorumlock))
	return r, errors.Join(err, ctx.Err())
}

// restore ends the outage. A dead node restarts without its data and would not vote for one TTL, so
// it is admitted, as an operator could do.
func (o outageCase) restore(
	ctx context.Context, nodes redisproc.Nodes, failing *redisproc.Node,
) error {
	if o.fault == oneFrozen {
		return failing.Thaw()
	}
	if err := failing.Restart(true); err != nil {
		return err
	}
	return peers.Admit(ctx, nodes.Addrs())
}

// timeUntilAllVote returns the time until a new lock has the votes of all nodes.
func timeUntilAllVote(ctx context.Context, c *peers.Quorumlock) (time.Duration, error) {
	const timeout = 30 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	start := time.Now()
	for n := 0; ; n++ {
		all, err := votedByAll(ctx, c, fmt.Sprintf("%s/votes/%d", ourName, n))
		if all {
			return time.Since(start), nil
		}
		if ctx.Err() != nil {
			return 0, errors.Join(fmt.Errorf("not all nodes vote %v after the outage", timeout),
				err)
		}
		sleep.For(ctx, 20*time.Millisecond)
	}
}

// votedByAll takes a new lock, gives its last votes a moment to arrive, and counts them.
func votedByAll(ctx context.Context, c *peers.Quorumlock, name string) (all bool, err error) {
	l, err := c.Client.TryLock(ctx, name)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, l.Unlock(ctx)) }()
	sleep.For(ctx, settleTime)
	s, err := c.Client.Inspect(ctx, name)
	return err == nil && s.Votes == s.Nodes, err
}

// liveHeap returns the heap size after a garbage collection.
func liveHeap() int64 {
	runtime.GC()
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	return int64(mem.HeapAlloc)
}

// A load is a group of callers that each lock and unlock their own name until stop is called.
type load struct {
	pairs, failed atomic.Int64
	cancel        context.CancelFunc
	callers       sync.WaitGroup

	mu  sync.Mutex // guards err
	err error      // the first failure
}

func startLoad(ctx context.Context, c peers.Client, callers int) *load {
	l := &load{}
	ctx, l.cancel = context.WithCancel(ctx)
	for caller := range callers {
		l.callers.Go(func() {
			name := fmt.Sprintf("%s/load/%d", ourName, caller)
			for ctx.Err() == nil {
				if err := peers.LockUnlock(ctx, c, name); err == nil {
					l.pairs.Add(1)
				} else if ctx.Err() == nil {
					l.fail(err)
				}
			}
		})
	}
	return l
}

// rate measures the pairs per second for the given duration.
func (l *load) rate(ctx context.Context, duration time.Duration) float64 {
	from, start := l.pairs.Load(), time.Now()
	sleep.For(ctx, duration)
	return float64(l.pairs.Load()-from) / time.Since(start).Seconds()
}

func (l *load) fail(err error) {
	l.failed.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
	}
}

func (l *load) failures() (count int64, first error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed.Load(), l.err
}

// stop cancels the callers and waits for them.
func (l *load) stop() {
	l.cancel()
	l.callers.Wait()
}
