package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/cpu"
	"github.com/quorumlock/quorumlock/internal/testing/delay"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A tickCase is one configuration for measuring the cost of a tick. All replicas are in this
// process and have the same jobs, which are due every second.
type tickCase struct {
	replicas int
	delay    time.Duration // added to each round trip
}

// A tickResult is the cost of all ticks of one case.
type tickResult struct {
	params      tickCase
	rtt         time.Duration   // of a single PING over the same network
	startDelays []time.Duration // from each tick's scheduled time to the start of its run
	traffic
}

func (r *results) measureTicks(ctx context.Context, c *cluster, progress progressFunc) error {
	for _, params := range r.suite.ticks {
		result, err := params.measure(ctx, c.nodes().Addrs(), &r.suite)
		if err != nil {
			return fmt.Errorf("ticks, %s: %w", plural(params.replicas, "replica"), err)
		}
		r.ticks = append(r.ticks, result)
		progress("ticks: %s, %v of added delay", plural(params.replicas, "replica"), params.delay)
	}
	return nil
}

var errNoTick = errors.New("no tick ran")

func (c tickCase) measure(ctx context.Context, addrs []string, s *suite) (r tickResult, err error) {
	r.params = c
	if r.rtt, err = measureRTT(ctx, addrs[0], 51, lockUnlockCase{delay: c.delay}.dialer()); err != nil {
		return r, err
	}
	var mu sync.Mutex
	startDelays := map[int64][]time.Duration{} // by the tick's Unix time
	task := func(_ context.Context, tick schedule.Tick) error {
		late := time.Since(tick.At)
		mu.Lock()
		startDelays[tick.At.Unix()] = append(startDelays[tick.At.Unix()], late)
		mu.Unlock()
		time.Sleep(s.tickRunTime)
		return nil
	}
	prefix := time.Now().UnixMilli() // new names, so that the jobs have no history
	for i := range c.replicas {
		_, scheduler, stop, err := startScheduler(ctx, addrs, s.keyPrefix,
			fmt.Sprint("replica-", i), c.delay)
		if err != nil {
			return r, err
		}
		defer stop()
		for job := range s.tickJobs {
			everySecond := gocron.CronJob("* * * * * *", true)
			name := fmt.Sprint(prefix, "-", job)
			if _, err := scheduler.Add(name, everySecond, task); err != nil {
				return r, err
			}
		}
	}
	// Start counting halfway between two ticks, after the replicas have seen each other win some.
	warmUp := time.Duration(min(4*c.replicas, 30)) * time.Second
	from := time.Now().Truncate(time.Second).Add(warmUp + time.Second/2)
	if r.traffic, err = measureTraffic(ctx, addrs, from, s.rowDuration); err != nil {
		return r, err
	}
	mu.Lock()
	defer mu.Unlock()
	for i := range int64(s.rowDuration / time.Second) {
		r.startDelays = append(r.startDelays, startDelays[from.Unix()+1+i]...)
	}
	if len(r.startDelays) == 0 {
		return r, errNoTick
	}
	return r, nil
}

// startScheduler starts a client and a scheduler with default options. stop ends both.
func startScheduler(
	ctx context.Context, addrs []string, prefix, identity string, added time.Duration,
) (client *redlock.Client, scheduler *schedule.Scheduler, stop func(), err error) {
	cfg := redlock.Config{Addrs: addrs, Prefix: prefix, Identity: identity,
		Logger: slog.New(slog.DiscardHandler)}
	if added > 0 {
		cfg.Addrs, cfg.Clients = nil, redisClients(addrs, added)
	}
	if client, err = redlock.New(cfg); err != nil {
		return nil, nil, nil, errors.Join(err, peers.CloseAll(cfg.Clients))
	}
	if scheduler, err = schedule.New(client); err != nil {
		return nil, nil, nil, errors.Join(err, client.Close(), peers.CloseAll(cfg.Clients))
	}
	scheduler.Start()
	return client, scheduler, func() {
		_, _, _ = scheduler.Shutdown(ctx), client.Close(), peers.CloseAll(cfg.Clients)
	}, nil
}

// redisClients returns a go-redis client for each node, with a delay added to each round trip.
func redisClients(addrs []string, added time.Duration) (clients []*redis.Client) {
	network := delay.New(added/2, added/2, delaySeed)
	for _, addr := range addrs {
		options := &redis.Options{Addr: addr, Dialer: network.Dial, Protocol: 2}
		clients = append(clients, redis.NewClient(options))
	}
	return clients
}

// An idleResult is the cost of one idle process, or of its baseline.
type idleResult struct {
	name string
	traffic
}

// rates returns the messages per node and second, and the percentage of one core used, over d.
func (r idleResult) rates(d time.Duration) (messages, cpuPercent float64) {
	return r.messages / defaultNodes / d.Seconds(), 100 * r.cpuTime.Seconds() / d.Seconds()
}

// measureIdle measures an idle process. As a baseline it then sends the same number of messages as
// plain PINGs.
func (r *results) measureIdle(ctx context.Context, c *cluster, progress progressFunc) error {
	if !r.suite.idle {
		return nil
	}
	addrs, d := c.nodes().Addrs(), r.suite.rowDuration
	idle, err := measureIdleProcess(ctx, addrs, d)
	if err != nil {
		return err
	}
	progress("idle process")
	pings, err := measurePings(ctx, addrs, d, idle.messages/defaultNodes)
	r.idle = []idleResult{{ourName, idle}, {"go-redis, PING only (baseline)", pings}}
	return err
}

// measureIdleProcess measures one held lock and a scheduler whose job is not due.
func measureIdleProcess(ctx context.Context, addrs []string, d time.Duration) (traffic, error) {
	client, scheduler, stop, err := startScheduler(ctx, addrs, "", "idle", 0)
	if err != nil {
		return traffic{}, err
	}
	defer stop()
	noop := func(context.Context, schedule.Tick) error { return nil }
	if _, err := scheduler.Add("yearly", gocron.CronJob("0 3 1 1 *", false), noop); err != nil {
		return traffic{}, err
	}
	if _, err := client.Lock(ctx, "held"); err != nil {
		return traffic{}, err
	}
	return measureTraffic(ctx, addrs, time.Now().Add(5*time.Second), d)
}

// measurePings sends perNode PINGs to each node, evenly spread over d.
func measurePings(
	ctx context.Context, addrs []string, d time.Duration, perNode float64,
) (_ traffic, err error) {
	clients := redisClients(addrs, 0)
	defer func() { err = errors.Join(err, peers.CloseAll(clients)) }()
	var pingers sync.WaitGroup
	defer pingers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	start, interval := time.Now(), time.Duration(float64(d)/max(perNode, 1))
	for _, c := range clients {
		pingers.Go(func() {
			for at := start.Add(interval); c.Ping(ctx).Err() == nil; at = at.Add(interval) {
				sleep.Until(ctx, at)
			}
		})
	}
	return measureTraffic(ctx, addrs, start.Add(interval/2), d)
}

// traffic is what all nodes received during one period, and the CPU time that this process used.
type traffic struct {
	scriptCalls float64
	messages    float64 // reads from a connection, so a pipeline counts once
	cpuTime     time.Duration
	serverCPU   time.Duration // of all nodes
}

var (
	scriptCallsField = regexp.MustCompile(`cmdstat_eval(?:sha)?:calls=(\d+)`)
	readsField       = regexp.MustCompile(`total_reads_processed:(\d+)`)
)

// measureTraffic waits until from, and then counts for d. The nodes do the counting, so background
// traffic is included.
func measureTraffic(
	ctx context.Context, addrs []string, from time.Time, d time.Duration,
) (t traffic, err error) {
	// Keep these connections open throughout: the nodes count opening and closing as reads.
	nodes := redisClients(addrs, 0)
	defer func() { err = errors.Join(err, peers.CloseAll(nodes)) }()
	if err := peers.Connect(ctx, nodes, 1); err != nil {
		return t, err
	}
	sleep.Until(ctx, from)
	for _, node := range nodes {
		info, err := node.Info(ctx, "cpu").Result()
		if err := errors.Join(err, node.ConfigResetStat(ctx).Err()); err != nil {
			return t, fmt.Errorf("resetting the counters: %w", err)
		}
		t.serverCPU -= cpuTimeIn(info)
	}
	cpuBefore := cpu.Used()
	sleep.Until(ctx, from.Add(d))
	t.cpuTime = cpu.Used() - cpuBefore
	for _, node := range nodes {
		info, err := node.Info(ctx, "all").Result()
		if err != nil {
			return t, fmt.Errorf("reading the counters: %w", err)
		}
		t.serverCPU += cpuTimeIn(info)
		t.scriptCalls += sumField(scriptCallsField, info)
		t.messages += sumField(readsField, info) - 1 // without this INFO
	}
	return t, nil
}

func sumField(field *regexp.Regexp, info string) (sum float64) {
	for _, match := range field.FindAllStringSubmatch(info, -1) {
		n, _ := strconv.ParseFloat(match[1], 64) // the pattern matches only numbers
		sum += n
	}
	return sum
}
