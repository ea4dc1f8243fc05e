package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/bare"
	"github.com/quorumlock/quorumlock/internal/testing/delay"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// A lockUnlockCase is one configuration for measuring pairs. A pair is one lock and its unlock, on a name
// that no other caller uses.
type lockUnlockCase struct {
	nodes, callers  int
	delay           time.Duration // added to each round trip, half in each direction
	noPeers         bool          // leave out the other libraries
	allBaselines    bool          // add all three baselines of package bare
	callersBaseline bool          // add only the baseline with blocking callers
	guardOff        bool          // add quorumlock without the restart guard
	faults          []fault       // add quorumlock with each of these faults
}

// Names of the rows in a pair table.
const (
	ourName          = peers.QuorumlockName
	guardOffName     = ourName + ", restart guard off"
	bareAllName      = "bare scripts, all nodes"
	bareMajorityName = "bare scripts, majority"
	bareCallersName  = "bare scripts, blocking callers"
)

func nameWithFault(f fault) string { return ourName + ", " + string(f) }

func (c lockUnlockCase) String() string {
	text := fmt.Sprintf("%d nodes, %s", c.nodes, plural(c.callers, "caller"))
	if c.delay > 0 {
		text += fmt.Sprintf(", %v of added delay", c.delay)
	}
	return text
}

// ideal returns the time per pair if only the added delay took time: two round trips, shared by all
// callers.
func (c lockUnlockCase) ideal() time.Duration { return 2 * c.delay / time.Duration(c.callers) }

// network identifies the cases that can share clients.
func (c lockUnlockCase) network() string { return fmt.Sprintf("%d nodes, %v", c.nodes, c.delay) }

// dialer returns a Dialer with the case's added delay, or nil if there is none.
func (c lockUnlockCase) dialer() peers.Dialer {
	if c.delay == 0 {
		return nil
	}
	return delay.New(c.delay/2, c.delay/2, delaySeed).Dial
}

// slowDialer returns a Dialer that adds slowNodeDelay for the given addresses only.
func slowDialer(addrs []string) peers.Dialer {
	slow := delay.New(slowNodeDelay/2, slowNodeDelay/2, delaySeed)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if slices.Contains(addrs, addr) {
			return slow.Dial(ctx, network, addr)
		}
		var direct net.Dialer
		return direct.DialContext(ctx, network, addr)
	}
}

// A pairSample is the result of one runner in one round.
type pairSample struct {
	perPair       time.Duration // elapsed time divided by the pairs of all callers
	allocs, bytes float64       // per pair, in the whole process
	commands      float64       // per pair, sent by clients to all nodes
	serverCPU     time.Duration // per pair, of the nodes whose commands are counted
	failed        int64
	err           error // the first failure
}

// A pairResult holds all rounds of one case.
type pairResult struct {
	params  lockUnlockCase
	names   []string       // of the runners; quorumlock is first
	redsync []bool         // by runner: whether it is a variant of redsync
	samples [][]pairSample // by runner and round
}

// times returns a runner's time per pair in each round, or nil if it did not run.
func (r *pairResult) times(name string) []time.Duration {
	i := slices.Index(r.names, name)
	if i < 0 {
		return nil
	}
	return stats.Column(r.samples[i], func(s pairSample) time.Duration { return s.perPair })
}

// failed returns the number of pairs that failed for a runner, in all rounds.
func (r *pairResult) failed(runner int) (sum int64) {
	for _, sample := range r.samples[runner] {
		sum += sample.failed
	}
	return sum
}

// fasterRedsync returns, for each round, the time per pair of the faster redsync variant.
func (r *pairResult) fasterRedsync() []time.Duration {
	var variants [][]time.Duration
	for i, isRedsync := range r.redsync {
		if isRedsync {
			variants = append(variants, r.times(r.names[i]))
		}
	}
	return stats.MinPerRound(variants...)
}

// ratioToIdeal returns a runner's median time per pair divided by the ideal time.
func (r *pairResult) ratioToIdeal(name string) (ratio float64, ok bool) {
	took, ideal := stats.Median(r.times(name)), r.params.ideal()
	if took == 0 || ideal == 0 {
		return 0, false
	}
	return float64(took) / float64(ideal), true
}

// measurePairs measures all pair cases. In each round, the runners of a case run back to back.
func (r *results) measurePairs(ctx context.Context, c *cluster, progress progressFunc) (err error) {
	s := &r.suite
	cache := &runnerCache{cluster: c, runners: map[string]*pairRunner{}}
	defer func() { err = errors.Join(err, cache.close()) }()
	runners := make([][]*pairRunner, len(s.lockUnlockCases))
	for i, params := range s.lockUnlockCases {
		if runners[i], err = cache.runnersFor(ctx, params, s.includeSingleNodeLibraries); err != nil {
			return err
		}
		r.pairs = append(r.pairs, newPairResult(params, runners[i]))
	}
	for round := range s.rounds {
		for i, params := range s.lockUnlockCases {
			if err := r.pairs[i].addRound(ctx, runners[i], s.lockUnlockDuration); err != nil {
				return err
			}
			progress("pairs, round %d of %d: %v", round+1, s.rounds, params)
		}
	}
	if r.hasDelayedPairs() {
		dial := lockUnlockCase{delay: longDelay}.dialer()
		r.longDelayRTT, err = measureRTT(ctx, c.healthy[0].Addr(), 50, dial)
	}
	return err
}

func newPairResult(params lockUnlockCase, runners []*pairRunner) pairResult {
	r := pairResult{params: params, samples: make([][]pairSample, len(runners))}
	for _, runner := range runners {
		r.names = append(r.names, runner.name)
		r.redsync = append(r.redsync, runner.redsync)
	}
	return r
}

// addRound lets each runner take its turn for d.
func (r *pairResult) addRound(ctx context.Context, runners []*pairRunner, d time.Duration) error {
	round := len(r.samples[0])
	for k := range runners {
		k = (k + round) % len(runners) // rotate, so that no runner is always first
		sample, err := runners[k].measure(ctx, r.params.callers, d)
		if err != nil {
			return err
		}
		r.samples[k] = append(r.samples[k], sample)
	}
	return nil
}

// A pairRunner runs pairs with one library or one baseline.
type pairRunner struct {
	name          string
	redsync       bool
	plainCommands []string        // see peers.Library
	counted       redisproc.Nodes // the nodes whose commands are counted
	run           pairLoop
	close         func() error
}

// A pairLoop runs pairs with concurrent callers for about d.
type pairLoop func(ctx context.Context, callers int, d time.Duration) pairCount

// A pairCount is the outcome of a pairLoop.
type pairCount struct {
	pairs  float64
	failed int64
	err    error // the first failure
}

// settleTime is how long background work after the last pair is still counted.
const settleTime = 20 * time.Millisecond

// measure runs one round. An error means that the benchmark cannot continue.
func (p *pairRunner) measure(
	ctx context.Context, callers int, d time.Duration,
) (pairSample, error) {
	ctx, cancel := context.WithTimeout(ctx, d+time.Minute)
	defer cancel()
	cpuBefore, err := serverCPU(ctx, p.counted) // before the reset, or this INFO would be counted
	if err := errors.Join(err, resetCommandStats(ctx, p.counted)); err != nil {
		return pairSample{}, err
	}
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	start := time.Now()
	count := p.run(ctx, callers, d)
	took := time.Since(start)
	sleep.For(ctx, settleTime)
	runtime.ReadMemStats(&after)
	commands, err := readCommandStats(ctx, p.counted)
	cpuAfter, cpuErr := serverCPU(ctx, p.counted)
	if err := errors.Join(err, cpuErr, ctx.Err()); err != nil {
		return pairSample{}, err
	}
	s := pairSample{failed: count.failed, err: count.err}
	if count.pairs > 0 {
		s.perPair = time.Duration(float64(took) / count.pairs)
		s.allocs = float64(after.Mallocs-before.Mallocs) / count.pairs
		s.bytes = float64(after.TotalAlloc-before.TotalAlloc) / count.pairs
		s.serverCPU = time.Duration(float64(cpuAfter-cpuBefore) / count.pairs)
		s.commands = float64(commands.sent(p.plainCommands)) / count.pairs
	}
	return s, nil
}

// libraryLoop returns a pairLoop in which each caller uses its own name. The names include the
// network, so keys left over from another case do not interfere.
func libraryLoop(c peers.Client, lib peers.Library, network string) pairLoop {
	return func(ctx context.Context, callers int, d time.Duration) pairCount {
		var pairs, failed atomic.Int64
		var first sync.Once
		var count pairCount
		start := time.Now()
		var wg sync.WaitGroup
		for caller := range callers {
			wg.Go(func() {
				// Reuse the name, as a service does: each new name leaves a fencing counter behind.
				name := lib.Key("pair", network, callers, caller)
				for time.Since(start) < d && ctx.Err() == nil {
					if err := peers.LockUnlock(ctx, c, name); err != nil {
						failed.Add(1)
						first.Do(func() { count.err = err })
						continue
					}
					pairs.Add(1)
				}
			})
		}
		wg.Wait()
		count.pairs, count.failed = float64(pairs.Load()), failed.Load()
		return count
	}
}

// A baseline is one way to run the scripts without a library.
type baseline struct {
	name  string
	nodes redisproc.Nodes
	run   func(*bare.Scripts, context.Context, int, time.Duration) (float64, error)
}

func (c lockUnlockCase) baselines(nodes redisproc.Nodes) (all []baseline) {
	majority := nodes[:len(nodes)/2+1]
	if c.allBaselines {
		all = append(all, baseline{bareAllName, nodes, (*bare.Scripts).Run},
			baseline{bareMajorityName, majority, (*bare.Scripts).Run})
	}
	if c.allBaselines || c.callersBaseline {
		all = append(all, baseline{bareCallersName, majority, (*bare.Scripts).RunCallers})
	}
	return all
}

// libraries returns the libraries of the case, starting with quorumlock.
func (c lockUnlockCase) libraries(withOneNode bool) []peers.Library {
	// Libraries that use one node do not depend on the number of nodes, and take no dialer.
	withOneNode = withOneNode && c.nodes == defaultNodes && c.delay == 0
	libs := slices.DeleteFunc(peers.All(), func(lib peers.Library) bool {
		return lib.HandoffOnly || lib.OneNode && !withOneNode
	})
	if c.noPeers {
		libs = libs[:1]
	}
	if c.guardOff {
		open := peers.OpenQuorumlock(func(cfg *redlock.Config) { cfg.DisableRestartGuard = true })
		libs = append(libs, peers.Library{Name: guardOffName, Open: open})
	}
	return libs
}

// A runnerCache creates each runner once, so that cases with the same network share it.
type runnerCache struct {
	cluster *cluster
	runners map[string]*pairRunner
}

// runnersFor returns the runners of a case, starting with quorumlock.
func (rc *runnerCache) runnersFor(
	ctx context.Context, c lockUnlockCase, withOneNode bool,
) (runners []*pairRunner, err error) {
	add := func(name string, open func() (*pairRunner, error)) {
		key := name + c.network()
		if err == nil && rc.runners[key] == nil {
			var runner *pairRunner
			if runner, err = open(); err != nil {
				err = fmt.Errorf("%s: %w", name, err)
				return
			}
			runner.name = name
			rc.runners[key] = runner
		}
		runners = append(runners, rc.runners[key])
	}
	nodes := rc.cluster.healthy[:c.nodes]
	for _, lib := range c.libraries(withOneNode) {
		add(lib.Name, func() (*pairRunner, error) {
			return openLibraryRunner(ctx, lib, c.network(), nodes, nodes, c.dialer())
		})
	}
	for _, b := range c.baselines(nodes) {
		add(b.name, func() (*pairRunner, error) { return openBaselineRunner(ctx, b, c.dialer()) })
	}
	for _, f := range c.faults {
		nodes, replying := rc.cluster.withFault(f)
		dial := c.dialer()
		if f.isSlow() {
			dial = slowDialer(nodes[len(nodes)-f.nodes():].Addrs())
		}
		add(nameWithFault(f), func() (*pairRunner, error) {
			return openLibraryRunner(ctx, peers.All()[0], c.network(), nodes, replying, dial)
		})
	}
	return runners, err
}

func (rc *runnerCache) close() error {
	var errs []error
	for _, runner := range rc.runners {
		errs = append(errs, runner.close())
	}
	return errors.Join(errs...)
}

// openLibraryRunner opens a client on nodes and warms it up.
func openLibraryRunner(ctx context.Context, lib peers.Library, network string,
	nodes, counted redisproc.Nodes, dial peers.Dialer,
) (*pairRunner, error) {
	c, err := lib.Open(ctx, lib.Addrs(nodes.Addrs()), dial)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := peers.WarmUp(ctx, c, lib.Key("warm up", network)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &pairRunner{redsync: lib.Redsync, plainCommands: lib.PlainCommands, counted: counted,
		run: libraryLoop(c, lib, network), close: c.Close}, nil
}

func openBaselineRunner(ctx context.Context, b baseline, dial peers.Dialer) (*pairRunner, error) {
	scripts, err := bare.Open(ctx, b.nodes.Addrs(), bare.Dialer(dial))
	if err != nil {
		return nil, err
	}
	run := func(ctx context.Context, callers int, d time.Duration) (count pairCount) {
		count.pairs, count.err = b.run(scripts, ctx, callers, d)
		return count
	}
	return &pairRunner{counted: b.nodes, run: run, close: scripts.Close}, nil
}
