package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/cpu"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// A holdResult is the cost of holding and renewing many locks with one client.
type holdResult struct {
	locks      int
	bytes      float64       // of heap per lock
	goroutines int           // how many more than with 1 % of the locks, when idle
	renewals   int64         // during the measurement
	commands   float64       // per renewal, on all nodes
	cores      float64       // used by this process during the measurement
	maxLag     time.Duration // from the time a renewal is due until it has a quorum
	lost       int64
	held       int // locks that are still valid at the end
}

func (r *results) measureHolds(ctx context.Context, c *cluster, progress progressFunc) error {
	for _, locks := range r.suite.holds {
		result, err := measureHold(ctx, c.nodes(), locks, r.suite.holdTTL)
		if err != nil {
			return fmt.Errorf("%d held locks: %w", locks, err)
		}
		r.holds = append(r.holds, result)
		progress("%d held locks", locks)
	}
	return nil
}

// measureHold takes the locks and measures two renewals of each.
func measureHold(
	ctx context.Context, nodes redisproc.Nodes, locks int, ttl time.Duration,
) (r holdResult, err error) {
	tracker := newRenewalTracker(locks, ttl)
	// Use the largest NodeTimeout allowed. Close releases locks for at most four NodeTimeouts, and
	// with the default that is too short for 100,000 locks.
	c, err := redlock.New(redlock.Config{Addrs: nodes.Addrs(), TTL: ttl, NodeTimeout: ttl / 4,
		Logger: slog.New(slog.DiscardHandler), Observer: tracker.observer()})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	held := make([]*redlock.Lock, locks)
	// The first lock opens the connections and loads the scripts, which is not a cost per lock.
	noop := func(context.Context, *redlock.Lock) error { return nil }
	if err := c.Do(ctx, "warm up", noop); err != nil {
		return r, err
	}
	before := idleUsage()
	few := max(locks/100, 1)
	if err := lockAll(ctx, c, tracker.names[:few], held[:few]); err != nil {
		return r, err
	}
	some := idleUsage()
	if err := lockAll(ctx, c, tracker.names[few:], held[few:]); err != nil {
		return r, err
	}
	many := idleUsage()
	r.locks = locks
	r.bytes = float64(many.heap-before.heap) / float64(locks)
	r.goroutines = many.goroutines - some.goroutines

	if err := resetCommandStats(ctx, nodes); err != nil {
		return r, err
	}
	renewed, cpuBefore, start := tracker.renewed.Load(), cpu.Used(), time.Now()
	sleep.For(ctx, 2*ttl/3)
	r.cores = (cpu.Used() - cpuBefore).Seconds() / time.Since(start).Seconds()
	r.renewals = tracker.renewed.Load() - renewed
	counted, err := readCommandStats(ctx, nodes)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return r, err
	}
	r.commands = float64(counted.sent(nil)) / max(float64(r.renewals), 1)
	r.maxLag, r.lost = tracker.maxLag(), tracker.lost.Load()
	for _, l := range held {
		if l.Remaining() > 0 {
			r.held++
		}
	}
	return r, nil
}

// lockAll takes the named locks, up to 512 at a time. There is no contention, but Lock also retries
// when the nodes fall behind for a moment.
func lockAll(ctx context.Context, c *redlock.Client, names []string, held []*redlock.Lock) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	const callers = 512
	var next atomic.Int64
	errs := make([]error, callers)
	var wg sync.WaitGroup
	for caller := range errs {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(names); i = int(next.Add(1)) - 1 {
				if held[i], errs[caller] = c.Lock(ctx, names[i]); errs[caller] != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err // the first error is enough
		}
	}
	return nil
}

// usage is a sample of the resources that this process uses.
type usage struct {
	goroutines int
	heap       int64
}

// idleUsage samples the usage. It takes the minimum of several goroutine counts, to exclude
// requests in flight.
func idleUsage() usage {
	u := usage{goroutines: runtime.NumGoroutine()}
	for range 50 {
		time.Sleep(time.Millisecond)
		u.goroutines = min(u.goroutines, runtime.NumGoroutine())
	}
	runtime.GC()
	runtime.GC() // the second collection empties each sync.Pool
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	u.heap = int64(mem.HeapAlloc)
	return u
}

// A renewalTracker is an Observer that records when each lock is renewed.
type renewalTracker struct {
	names         []string
	start         time.Time
	interval      time.Duration // between the starts of two renewals
	renewed, lost atomic.Int64

	mu   sync.Mutex      // guards the fields below
	last []time.Duration // by lock: the start of its last successful round, relative to start
	lag  time.Duration
}

const holdPrefix = "hold/"

func newRenewalTracker(locks int, ttl time.Duration) *renewalTracker {
	n := &renewalTracker{start: time.Now(), interval: ttl / 3, last: make([]time.Duration, locks)}
	for i := range locks {
		n.names = append(n.names, holdPrefix+strconv.Itoa(i))
	}
	return n
}

func (n *renewalTracker) observer() *redlock.Observer {
	return &redlock.Observer{Round: n.round, Lost: func(redlock.Event) { n.lost.Add(1) }}
}

// round records a lock or extend round that reached its quorum.
func (n *renewalTracker) round(r redlock.Round) {
	number, isOurs := strings.CutPrefix(r.Name, holdPrefix)
	i, err := strconv.Atoi(number)
	if !isOurs || err != nil || r.Err != nil || (r.Op != "lock" && r.Op != "extend") {
		return
	}
	n.record(i, r.Op == "extend", time.Since(n.start), r.Took)
}

// record notes a round of lock i that ended at now.
func (n *renewalTracker) record(i int, extended bool, now, took time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if extended {
		n.renewed.Add(1)
		n.lag = max(n.lag, now-(n.last[i]+n.interval))
	}
	n.last[i] = now - took
}

// maxLag returns the longest time from a renewal's due time to its quorum.
func (n *renewalTracker) maxLag() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.lag
}
