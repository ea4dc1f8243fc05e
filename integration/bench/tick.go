package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/cpu"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// ticks is the suite "tick". All replicas are in this process.
func ticks(ctx context.Context, r *run) (report.Table, error) {
	replicas, d := cmp.Or(r.replicas, 3), cmp.Or(r.duration, 30*time.Second).Truncate(time.Second)
	t := report.Table{
		Title: "Cost of one tick",
		Method: fmt.Sprintf("Replicas in one process run one job every second for %v, on %d nodes"+
			" with default options. The nodes do the counting, so health checks and scans for"+
			" missed ticks are included.", d, len(r.nodes)),
		Columns: []report.Column{
			{Name: "replicas"}, {Name: "ticks"},
			{Name: "p50", Help: "from the scheduled time to the start of the run."}, {Name: "p99"},
			{Name: "script calls/tick"},
			{Name: "messages/tick", Help: "a message is what a node reads from a connection at once."},
		},
	}
	// Start counting halfway between two ticks, after the replicas have seen each other win some.
	warmUp := time.Duration(min(4*replicas, 30)) * time.Second
	from := time.Now().Truncate(time.Second).Add(warmUp + time.Second/2)
	runs := newRunTally(replicas, int(d/time.Second))
	for i := range replicas {
		scheduler, client, err := startScheduler(r.nodes.Addrs(), i)
		if err != nil {
			return t, err
		}
		defer stopScheduler(ctx, scheduler, client)
		if _, err := scheduler.Add("tick", gocron.CronJob("* * * * * *", true),
			func(_ context.Context, tick schedule.Tick) error {
				if tick.At.After(from) && tick.At.Before(from.Add(d)) {
					runs.add(i, tick)
				}
				return nil
			}); err != nil {
			return t, err
		}
	}
	cost, err := measureTraffic(ctx, r.nodes.Addrs(), from, d)
	if err != nil {
		return t, err
	}
	s := runs.summary()
	if s.runs == 0 {
		return t, errors.New("no tick ran")
	}
	t.Add(fmt.Sprint(replicas), fmt.Sprint(s.runs), millis(s.p50), millis(s.p99),
		fixed(cost.scriptCalls/float64(s.runs), 1), fixed(cost.messages/float64(s.runs), 1))
	return t, checkRepeats(s.repeated)
}

// checkRepeats returns an error unless the number of repeated ticks is zero.
func checkRepeats(n int) error {
	if n > 0 {
		return fmt.Errorf("%d ticks ran twice", n)
	}
	return nil
}

// startScheduler starts a client and a scheduler with default options.
func startScheduler(
	addrs []string, replica int, opts ...schedule.Option,
) (scheduler *schedule.Scheduler, client *redlock.Client, err error) {
	client, err = redlock.New(redlock.Config{Addrs: addrs,
		Identity: fmt.Sprint("replica-", replica), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, nil, err
	}
	if scheduler, err = schedule.New(client, opts...); err != nil {
		return nil, nil, errors.Join(err, client.Close())
	}
	scheduler.Start()
	return scheduler, client, nil
}

func stopScheduler(ctx context.Context, s *schedule.Scheduler, c *redlock.Client) {
	_, _ = s.Shutdown(ctx), c.Close()
}

// A runTally records the runs of an expected number of ticks.
type runTally struct {
	complete chan struct{} // closed when all ticks have run
	expected int

	mu     sync.Mutex     // guards the fields below
	ran    map[string]int // by tick
	wins   []int          // by replica
	delays []time.Duration
}

func newRunTally(replicas, expected int) *runTally {
	return &runTally{complete: make(chan struct{}), expected: expected, ran: map[string]int{},
		wins: make([]int, replicas)}
}

// add records that a replica has just started a tick.
func (t *runTally) add(replica int, tick schedule.Tick) {
	delay, id := time.Since(tick.At), fmt.Sprint(tick.Job, " ", tick.At.Unix())
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wins[replica]++
	t.delays = append(t.delays, delay)
	if t.ran[id]++; t.ran[id] == 1 && len(t.ran) == t.expected {
		close(t.complete)
	}
}

// A runSummary is the result of a runTally.
type runSummary struct {
	p50, p99, longest       time.Duration // from the scheduled time to the start of the run
	runs, missing, repeated int
	maxRuns                 int // on one replica
}

func (t *runTally) summary() runSummary {
	t.mu.Lock()
	defer t.mu.Unlock()
	return runSummary{p50: stats.Median(t.delays), p99: stats.Quantile(t.delays, 0.99),
		longest: stats.Quantile(t.delays, 1), runs: len(t.delays), missing: t.expected - len(t.ran),
		repeated: len(t.delays) - len(t.ran), maxRuns: slices.Max(t.wins)}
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
	nodes := peers.DialAll(addrs, nil)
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
