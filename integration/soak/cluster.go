package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/integration"
	"github.com/quorumlock/quorumlock/redlock"
)

// The settings of the run on a Redis Cluster. The TTL outlasts a failover, so that a lock from the
// old primary can still be valid when the new one serves.
const (
	clusterPrefix      = "{soak}:"
	clusterTTL         = 6 * time.Second
	clusterNodeTimeout = 3 * time.Second // Redis' cluster-node-timeout
)

// clusterConfig returns the replicas' configuration, without addresses.
func clusterConfig() redlock.Config {
	return redlock.Config{Prefix: clusterPrefix, TTL: clusterTTL, NodeTimeout: time.Second}
}

// A clusterRun is a soak test whose only node is a Redis Cluster. The replicas run both jobs and
// contend for locks, while slots move and primaries are killed and failed over.
type clusterRun struct {
	*replicaGroup
	redis  *integration.RedisCluster
	slot   int // of clusterPrefix
	random *rand.Rand
	events []event
}

// soakCluster runs the test and prints the results. It returns an error if a guarantee was broken.
func soakCluster(
	ctx context.Context, duration time.Duration, seed uint64, recordsFile string,
) (err error) {
	fmt.Printf("soak: %v on a Redis Cluster, seed %d\n", duration, seed)
	run := &clusterRun{replicaGroup: newReplicaGroup(), random: rand.New(rand.NewPCG(seed, 0))}
	if run.redis, err = integration.StartRedisCluster(ctx, clusterNodeTimeout); err != nil {
		return err
	}
	defer func() {
		run.stopReplicas(time.Second)
		err = errors.Join(err, run.redis.Close())
	}()
	if err := run.start(ctx); err != nil {
		return err
	}
	from := time.Now().Add(2 * time.Second).Truncate(interval)
	// If an event fails, still check what was recorded until then.
	eventErr := run.causeEvents(ctx, from, from.Add(duration))
	until := time.Now().Truncate(interval)
	if err := run.awaitReports(ctx, from, until); err != nil {
		return err
	}
	run.stopReplicas(10 * time.Second)
	if violations := run.report(os.Stdout, from, until); violations > 0 {
		err = errors.Join(fmt.Errorf("soak: %d violations; seed %d", violations, seed),
			run.saveRecords(recordsFile))
	}
	return errors.Join(eventErr, err)
}

// saveRecords writes all records to a file, so that a violation can be traced.
func (run *clusterRun) saveRecords(path string) error {
	text, err := json.Marshal(run.records)
	if err != nil {
		return err
	}
	fmt.Println("soak: the replicas' records are in", path)
	return os.WriteFile(path, text, 0o644)
}

// start admits the cluster, starts each replica with another member's address, and waits for the
// first lock.
func (run *clusterRun) start(ctx context.Context) (err error) {
	if run.slot, err = run.redis.Slot(ctx, clusterPrefix); err != nil {
		return err
	}
	cfg := clusterConfig()
	cfg.Addrs, cfg.Logger = []string{run.redis.Members[0].Addr()}, slog.New(slog.DiscardHandler)
	client, err := redlock.New(cfg)
	if err != nil {
		return err
	}
	// The cluster is new, so it cannot have lost any locks.
	if err := errors.Join(client.Admit(ctx), client.Close()); err != nil {
		return err
	}
	for i := range replicas {
		run.args[i] = []string{"-cluster", "-addrs", run.redis.Members[2*i].Addr()}
	}
	if err := run.startReplicas(ctx); err != nil {
		return err
	}
	return run.awaitLock(ctx)
}

// snapshot returns the records so far.
func (run *clusterRun) snapshot() []record {
	run.mu.Lock()
	defer run.mu.Unlock()
	return slices.Clip(run.records) // records are only appended
}

// awaitReports gives the replicas time to catch up and to report missed ticks.
func (run *clusterRun) awaitReports(ctx context.Context, from, until time.Time) error {
	for open := true; open && time.Since(until) < 2*reportWindow; {
		if err := sleepUntil(ctx, time.Now().Add(2*time.Second)); err != nil {
			return err
		}
		open = slices.ContainsFunc(jobs[:], func(job string) bool {
			return len(checkClusterJob(job, from, until, run.snapshot()).violations) > 0
		})
	}
	return nil
}

// report prints the results and returns the number of violations. The replicas must have exited.
func (run *clusterRun) report(out io.Writer, from, until time.Time) int {
	holds := holdsIn(run.records)
	violations := slices.Concat(run.setupErrors, checkHolds(holds))
	fmt.Fprintf(out, "\n%v, with a MaxTTL of %v and a cluster-node-timeout of %v\n\n",
		until.Sub(from), clusterTTL, clusterNodeTimeout)
	printEvents(out, run.events, holds)
	fmt.Fprintf(out, "\n%d locks were granted\n", len(holds))
	for _, job := range jobs {
		res := checkClusterJob(job, from, until, run.records)
		fmt.Fprintf(out, "job %q: %v\n", job, res)
		for _, v := range res.violations {
			violations = append(violations, fmt.Sprintf("job %q: %s", job, v))
		}
	}
	for _, v := range violations {
		fmt.Fprintln(out, "VIOLATION:", v)
	}
	if len(violations) == 0 {
		fmt.Fprintln(out, "never two holders, no token fell, no tick ran twice, and each missed"+
			" tick was reported")
	}
	return len(violations)
}
