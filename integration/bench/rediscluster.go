package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Names of the rows for a Redis Cluster.
const (
	onClusterName    = ourName + ", cluster"
	withReplicasName = ourName + ", cluster with replicas"
	onServerName     = ourName + ", one plain server"
	redsyncName      = "redsync, cluster"
)

// clusterPrefix has a hash tag, so all keys of quorumlock are on one primary.
const clusterPrefix = "{bench}:"

// clusterReplicas is the number of replicas of the service that contend for each tick.
const clusterReplicas = 3

// A redisClusterResult holds the samples from Redis Clusters of three primaries.
type redisClusterResult struct {
	pairs []pairResult
	ticks []tickResult // on the cluster with replicas, in the order of suite.clusterJobs
}

// measureRedisCluster starts two clusters. The comparisons use the one without Redis replicas,
// because the plain server has none either. The capacity is measured on the one with replicas.
func (r *results) measureRedisCluster(
	ctx context.Context, c *cluster, progress progressFunc,
) (err error) {
	if len(r.suite.clusterCallers) == 0 {
		return nil
	}
	var clusters [2]*redisproc.Cluster // by the number of Redis replicas of each primary
	var primaries [2]redisproc.Nodes   // of clusterPrefix
	for replicas := range clusters {
		if clusters[replicas], err = redisproc.StartCluster(ctx, 3, replicas); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, clusters[replicas].Close()) }()
		primary, err := clusters[replicas].Primary(ctx, clusterPrefix)
		if err != nil {
			return err
		}
		primaries[replicas] = redisproc.Nodes{primary}
	}
	err = r.measureClusterPairs(ctx, progress, []clusterRunner{
		{ourLibrary(onClusterName), primaries[0]},
		{peers.RedsyncOnCluster(redsyncName), clusters[0].Nodes},
		{ourLibrary(onServerName), c.healthy[:1]},
		{ourLibrary(withReplicasName), primaries[1]},
	})
	if err != nil {
		return err
	}
	for _, jobs := range r.suite.clusterJobs {
		s := suite{tickJobs: jobs, rowDuration: r.suite.rowDuration, keyPrefix: clusterPrefix}
		result, err := tickCase{replicas: clusterReplicas}.measure(ctx, primaries[1].Addrs(), &s)
		if err != nil && !errors.Is(err, errNoTick) { // the table shows an overload
			return fmt.Errorf("ticks on a cluster, %s: %w", plural(jobs, "job"), err)
		}
		r.redisCluster.ticks = append(r.redisCluster.ticks, result)
		progress("ticks on a cluster: %s", plural(jobs, "job"))
	}
	return nil
}

// A clusterRunner is a library, and the servers that get its keys.
type clusterRunner struct {
	library peers.Library
	servers redisproc.Nodes
}

// ourLibrary returns quorumlock with clusterPrefix. Opening it admits its node.
func ourLibrary(name string) peers.Library {
	open := peers.OpenQuorumlock(func(cfg *redlock.Config) { cfg.Prefix = clusterPrefix })
	return peers.Library{Name: name,
		Open: func(ctx context.Context, addrs []string, dial peers.Dialer) (peers.Client, error) {
			if err := peers.AdmitPrefix(ctx, addrs, clusterPrefix); err != nil {
				return nil, err
			}
			return open(ctx, addrs, dial)
		}}
}

func (r *results) measureClusterPairs(
	ctx context.Context, progress progressFunc, all []clusterRunner,
) (err error) {
	var runners []*pairRunner
	for _, c := range all {
		runner, openErr := openLibraryRunner(ctx, c.library, "cluster", c.servers, c.servers, nil)
		if openErr != nil {
			return fmt.Errorf("%s: %w", c.library.Name, openErr)
		}
		defer func() { err = errors.Join(err, runner.close()) }()
		runner.name = c.library.Name
		runners = append(runners, runner)
	}
	s, result := &r.suite, &r.redisCluster
	for _, callers := range s.clusterCallers {
		params := lockUnlockCase{nodes: 1, callers: callers}
		result.pairs = append(result.pairs, newPairResult(params, runners))
	}
	for round := range s.rounds {
		for i := range result.pairs {
			if err := result.pairs[i].addRound(ctx, runners, s.lockUnlockDuration); err != nil {
				return err
			}
		}
		progress("pairs on a cluster, round %d of %d", round+1, s.rounds)
	}
	return nil
}

func (r *results) clusterTargets() (all []target) {
	for _, p := range r.redisCluster.pairs {
		prefix := "cluster, " + plural(p.params.callers, "caller")
		if p.params.callers >= 64 {
			got, ok := stats.Ratio(p.times(onClusterName), p.times(redsyncName))
			all = append(all,
				atLeast(prefix+": at least 1x as fast as redsync", 1, got, ok, asRatio))
		}
		got, ok := stats.Ratio(p.times(onServerName), p.times(onClusterName))
		all = append(all,
			atMost(prefix+": at most 1.10x the time on one plain server", 1.10, got, ok, asRatio))
	}
	return all
}

func (r *results) clusterPairTable() report.Table {
	t := report.Table{
		Title: "Lock and unlock on a Redis Cluster",
		Method: fmt.Sprintf("A cluster has three primaries. quorumlock keeps its keys on one of"+
			" them, and redsync spreads its keys over all three. Each caller uses its own lock"+
			" name. The rows take turns for %v each, in %d rounds.",
			r.suite.lockUnlockDuration, r.suite.rounds),
		Columns: []report.Column{
			{Name: "callers"}, {Name: "library", Text: true},
			{Name: "time/pair", Help: "elapsed time divided by the pairs of all callers, in the" +
				" median round. A pair is one lock and its unlock."},
			{Name: "fastest"}, {Name: "slowest"},
			{Name: "relative time", Help: "this row's time divided by that of quorumlock on the" +
				" cluster without replicas, as the median over the rounds."},
			{Name: "failed"},
		},
	}
	for _, p := range r.redisCluster.pairs {
		for i, name := range p.names {
			took := stats.Summarize(p.times(name))
			t.Add(fmt.Sprint(p.params.callers), name, millis(took.Median), millis(took.Min),
				millis(took.Max), optionalRatio(stats.Ratio(p.times(onClusterName), p.times(name))),
				fmt.Sprint(p.failed(i)))
		}
	}
	return t
}

func (r *results) clusterCapacityTable() report.Table {
	t := report.Table{
		Title: "What one primary carries",
		Method: fmt.Sprintf("The primary has one Redis replica. A lock includes its unlock. For"+
			" ticks, %d replicas of a service have the same jobs, all due every second, for %v.",
			clusterReplicas, r.suite.rowDuration),
		Columns: []report.Column{
			{Name: "load", Text: true},
			{Name: "measured per second", Help: "locks granted, or ticks run. The clients and all" +
				" servers share this machine's cores. For ticks, the number of jobs is the limit."},
			{Name: "primary's CPU time", Help: "per lock or tick, user and system time from INFO." +
				" It includes replication, health checks and scans for missed ticks. Concurrent" +
				" requests of one process share script calls, so each costs less."},
			{Name: "per second on one core", Help: "one second divided by that CPU time. This is" +
				" a calculated upper limit for a primary with a core of its own, and not a" +
				" measured rate."},
		},
	}
	add := func(load string, rate float64, cpu time.Duration) {
		if rate > 0 && cpu > 0 {
			t.Add(load, fixed(rate, 0), millis(cpu), fixed(1/cpu.Seconds(), 0))
		}
	}
	for _, p := range r.redisCluster.pairs {
		samples := p.samples[slices.Index(p.names, withReplicasName)]
		add("locks, "+plural(p.params.callers, "caller"),
			1/stats.Median(p.times(withReplicasName)).Seconds(),
			stats.MedianOf(samples, func(s pairSample) time.Duration { return s.serverCPU }))
	}
	for i, result := range r.redisCluster.ticks {
		jobs, ticks := r.suite.clusterJobs[i], len(result.startDelays)
		load, rate := "ticks, "+plural(jobs, "job"), float64(ticks)/r.suite.rowDuration.Seconds()
		if rate < 0.95*float64(jobs) { // the CPU time went into ticks that did not run
			t.Add(load, fixed(rate, 0), "overloaded")
			continue
		}
		add(load, rate, result.serverCPU/time.Duration(ticks))
	}
	return t
}
