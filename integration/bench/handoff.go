package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/bench/internal/worker"
	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A handoffCase is one configuration for measuring hand-offs, in which one lock passes from its
// holder to a waiter. The holder and the waiters share the given number of clients.
type handoffCase struct {
	waiters, clients int
	delay            time.Duration // added to each round trip, half in each direction
}

func (c handoffCase) String() string {
	text := fmt.Sprintf("%d waiters, %s", c.waiters, plural(c.clients, "client"))
	if c.delay > 0 {
		text += fmt.Sprintf(", %v of added delay", c.delay)
	}
	return text
}

// A handoffSample is the result of one library in one round.
type handoffSample struct {
	perSecond float64
	p50, p99  time.Duration // from the Unlock call to the next holder's return from Lock
	commands  float64       // per hand-off, sent by clients to all nodes
	failed    int64
	err       error // the first failure
}

// A handoffResult holds all rounds of one case.
type handoffResult struct {
	params    handoffCase
	rtt       time.Duration // of a single PING over the same network
	libraries []peers.Library
	samples   [][]handoffSample // by library and round
}

// samplesOf returns a library's samples, or nil if it was not measured.
func (r *handoffResult) samplesOf(library string) []handoffSample {
	for i, lib := range r.libraries {
		if lib.Name == library {
			return r.samples[i]
		}
	}
	return nil
}

// seconds returns a library's seconds per hand-off in each round, or zero for a round with none.
func (r *handoffResult) seconds(library string) []float64 {
	return stats.Column(r.samplesOf(library), func(s handoffSample) float64 {
		if s.perSecond == 0 {
			return 0
		}
		return 1 / s.perSecond
	})
}

// fasterRedsync returns, for each round, the seconds per hand-off of the faster redsync variant.
func (r *handoffResult) fasterRedsync() []float64 {
	var variants [][]float64
	for _, lib := range r.libraries {
		if lib.Redsync {
			variants = append(variants, r.seconds(lib.Name))
		}
	}
	return stats.MinPerRound(variants...)
}

// p50 returns a library's median latency in each round.
func (r *handoffResult) p50(library string) []time.Duration {
	return stats.Column(r.samplesOf(library), func(s handoffSample) time.Duration { return s.p50 })
}

// p99 returns a library's 99th percentile of latency in each round.
func (r *handoffResult) p99(library string) []time.Duration {
	return stats.Column(r.samplesOf(library), func(s handoffSample) time.Duration { return s.p99 })
}

// measureHandoffs measures all hand-off cases, grouped by their added delay.
func (r *results) measureHandoffs(ctx context.Context, c *cluster, progress progressFunc) error {
	byDelay := map[time.Duration][]handoffCase{}
	for _, params := range r.suite.handoffs {
		byDelay[params.delay] = append(byDelay[params.delay], params)
	}
	for _, delay := range slices.Sorted(maps.Keys(byDelay)) {
		addrs := c.nodes().Addrs()
		if delay > 0 {
			proxies, err := startDelayProxies(addrs, delay)
			if err != nil {
				return err
			}
			defer proxies.close()
			addrs = proxies.addrs()
		}
		if err := r.measureHandoffsAt(ctx, c.nodes(), addrs, byDelay[delay], progress); err != nil {
			return err
		}
	}
	return nil
}

// measureHandoffsAt measures cases with the same delay. Clients reach the nodes at addrs. In each
// round, the libraries run back to back.
func (r *results) measureHandoffsAt(ctx context.Context, nodes redisproc.Nodes, addrs []string,
	cases []handoffCase, progress progressFunc,
) (err error) {
	s := &r.suite
	rtt, err := measureRTT(ctx, addrs[0], 100, nil)
	if err != nil {
		return err
	}
	libs := peers.ForHandoff(cases[0].delay)
	results := make([]handoffResult, len(cases))
	maxClients := 0
	for k, params := range cases {
		maxClients = max(maxClients, params.clients)
		results[k] = handoffResult{params: params, rtt: rtt, libraries: libs,
			samples: make([][]handoffSample, len(libs))}
	}
	var pools []*worker.Pool
	defer func() {
		for _, pool := range pools {
			err = errors.Join(err, pool.Close())
		}
	}()
	for i := range libs {
		pool, err := worker.Start(ctx, &libs[i], addrs, maxClients, s.processes)
		pools = append(pools, pool)
		if err != nil {
			return err
		}
	}
	if r.pipeRTT, err = pools[0].PipeRoundTrip(ctx); err != nil {
		return err
	}
	for round := range s.rounds {
		for k, params := range cases {
			for i := range libs {
				i = (i + round) % len(libs)
				name := libs[i].Key("hand-off", params, round)
				sample, err := params.measure(ctx, nodes, pools[i], name, s.handoffDuration)
				if err != nil {
					return err
				}
				results[k].samples[i] = append(results[k].samples[i], sample)
			}
			progress("hand-offs, round %d of %d: %v", round+1, s.rounds, params)
		}
	}
	r.handoffs = append(r.handoffs, results...)
	return nil
}

var errOverlap = errors.New("two callers held the lock at once")

// measure lets the pool's callers pass the named lock around for about d.
func (c handoffCase) measure(
	ctx context.Context, nodes redisproc.Nodes, pool *worker.Pool, name string, d time.Duration,
) (handoffSample, error) {
	if err := resetCommandStats(ctx, nodes); err != nil {
		return handoffSample{}, err
	}
	start := monotonic.Now()
	if err := pool.StartHandoffs(name, c.waiters+1, c.clients); err != nil {
		return handoffSample{}, err
	}
	sleep.For(ctx, d)
	end := monotonic.Now()
	commands, err := readCommandStats(ctx, nodes)
	if err != nil {
		return handoffSample{}, err
	}
	log, err := pool.Stop(ctx)
	if err != nil {
		return handoffSample{}, err
	}
	gaps, overlaps := log.Gaps(end)
	s := handoffSample{perSecond: float64(len(gaps)) / time.Duration(end-start).Seconds(),
		failed: log.Failed + int64(overlaps), err: log.Err()}
	if overlaps > 0 {
		s.err = errOverlap
	}
	if len(gaps) > 0 {
		s.p50, s.p99 = stats.Quantile(gaps, 0.5), stats.Quantile(gaps, 0.99)
		s.commands = float64(commands.sent(pool.Library.PlainCommands)) / float64(len(gaps))
	}
	return s, nil
}

// A waitSample is the cost of waiting for a held lock, for one library in one round.
type waitSample struct {
	commands float64 // per waiter and second, including the holder's renewals
	cores    float64 // used by all worker processes
	err      error   // the first failure
}

// A waitResult holds all rounds of waiting.
type waitResult struct {
	waiters   int
	libraries []peers.Library
	samples   [][]waitSample // by library and round
}

// commands returns the commands per waiter and second in each round, for the library at index i.
func (w *waitResult) commands(i int) []float64 {
	return stats.Column(w.samples[i], func(s waitSample) float64 { return s.commands })
}

// measureWaiting measures the cost of waiting. Only one library is connected at a time, because
// rueidis pings idle connections and the nodes' counters do not say which client sent a command.
func (r *results) measureWaiting(ctx context.Context, c *cluster, progress progressFunc) error {
	if r.suite.waiters == 0 {
		return nil
	}
	w := waitResult{waiters: r.suite.waiters, libraries: peers.ForWaiting()}
	for _, lib := range w.libraries {
		samples, err := measureWaitRounds(ctx, c.nodes(), &lib, &r.suite)
		if err != nil {
			return err
		}
		w.samples = append(w.samples, samples)
		progress("waiting: %d waiters, %s", w.waiters, lib.Name)
	}
	r.waits = append(r.waits, w)
	return nil
}

func measureWaitRounds(
	ctx context.Context, nodes redisproc.Nodes, lib *peers.Library, s *suite,
) (samples []waitSample, err error) {
	pool, err := worker.Start(ctx, lib, nodes.Addrs(), s.waiters+1, s.processes)
	defer func() { err = errors.Join(err, pool.Close()) }()
	if err != nil {
		return nil, err
	}
	for range s.rounds {
		sample, err := measureWaitRound(ctx, nodes, pool, s.waiters, s.waitDuration)
		if err != nil {
			return nil, err
		}
		samples = append(samples, sample)
	}
	return samples, nil
}

// measureWaitRound starts counting once all waiters are waiting, and counts for d.
func measureWaitRound(
	ctx context.Context, nodes redisproc.Nodes, pool *worker.Pool, waiters int, d time.Duration,
) (s waitSample, err error) {
	// All rounds use one name. Otherwise late commands about the previous name would be counted.
	if err := pool.StartWaiting(ctx, pool.Library.Key("waiting"), waiters); err != nil {
		return s, err
	}
	sleep.For(ctx, d/4)
	if err := resetCommandStats(ctx, nodes); err != nil {
		return s, err
	}
	cpuBefore, err := pool.CPUTime(ctx)
	if err != nil {
		return s, err
	}
	start := time.Now()
	sleep.For(ctx, d)
	seconds := time.Since(start).Seconds()
	cpuAfter, err := pool.CPUTime(ctx)
	if err != nil {
		return s, err
	}
	commands, err := readCommandStats(ctx, nodes)
	if err != nil {
		return s, err
	}
	log, err := pool.Stop(ctx)
	if err != nil {
		return s, err
	}
	sent := float64(commands.sent(pool.Library.PlainCommands))
	return waitSample{commands: sent / float64(waiters) / seconds,
		cores: (cpuAfter - cpuBefore).Seconds() / seconds, err: log.Err()}, nil
}
