// Command bench measures quorumlock beside other libraries in one run, and prints one table. It
// starts its own redis-server processes on loopback. "make bench SUITE=name" runs it, and -h lists
// the suites and flags.
//
// Libraries take turns within each round, so other load on the machine affects all of them alike.
// Servers and clients compete for the same processors, so ratios carry over to other machines
// better than times do. Package peers says how each library is configured.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/schedulers"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// suites are the measurements, by name. Each returns its table, even if it fails.
var suites = map[string]func(context.Context, *run) (report.Table, error){
	"locks": locks, "handoff": handoffs, "election": elections,
	"idle": idle, "elector": electors, "burst": bursts, "hot": hotName, "growth": growth,
	"overload": overload, "delay": startDelays, "restart": restarts, "connections": connections,
	"gocron": func(ctx context.Context, r *run) (report.Table, error) {
		return schedulers.MeasurePrograms(ctx, r.only, r.progress)
	},
	"schedulers": func(ctx context.Context, r *run) (report.Table, error) {
		result, err := schedulers.Measure(ctx, r.progress)
		for _, failure := range result.Failures() {
			r.progress("%s", failure)
		}
		return result.Table(), err
	},
}

const suiteNames = "locks, handoff, hot, overload, election, restart, connections, delay, burst," +
	" idle, growth, schedulers, gocron or elector"

const (
	defaultNodes = 5
	runTimeout   = time.Hour
)

// A run is what a suite works with. A size of zero selects the suite's default.
type run struct {
	rounds, jobs, replicas int
	duration               time.Duration
	only, onlyLibraries    string // see selects
	policy                 string // the servers' maxmemory-policy

	libraries []peers.Library // quorumlock is first
	nodes     redisproc.Nodes
	progress  progressFunc
}

// A progressFunc prints one line about the progress of the run.
type progressFunc func(format string, args ...any)

func main() {
	runAsCommand()
	r := run{libraries: peers.All()}
	suite := flag.String("suite", "locks", suiteNames)
	flag.IntVar(&r.rounds, "rounds", 0, "locks, handoff: rounds (default 5); election: 300;"+
		" burst: ticks (default 12); delay: ticks (default 13); restart: restarts (default 5)")
	flag.DurationVar(&r.duration, "for", 0, "locks, handoff: one turn (default 700ms); idle: 15m;"+
		" hot: one turn (default 11s); overload: one turn (default 30s);"+
		" connections: one turn (default 2s); restart: the downtime (default 1s);"+
		" burst, delay: the jobs' interval, in whole seconds that divide 60")
	flag.StringVar(&r.only, "case", "", "locks, handoff, hot, overload, connections, delay, burst,"+
		" growth: only cases whose names contain one of these texts, separated by | and with $ for"+
		" the end of the name; gocron: only jobs with this text")
	flag.StringVar(&r.onlyLibraries, "library", "", "locks, connections, burst: like -case, for"+
		" the libraries and hooks")
	flag.IntVar(&r.replicas, "replicas", 0, "idle: replicas (default 3)")
	flag.IntVar(&r.jobs, "jobs", 0, "burst: jobs (default 1000); idle: 10; growth: the smaller size")
	flag.StringVar(&r.policy, "policy", "", "locks, handoff, hot, overload, election, restart,"+
		" connections, delay, burst, idle, elector: the servers' maxmemory-policy, such as"+
		" volatile-lru (default noeviction)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second interrupt ends the program at once
	if err := r.measure(ctx, *suite, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// measure runs a suite and prints its table. It stops all nodes before it returns.
func (r *run) measure(ctx context.Context, suite string, stdout, stderr io.Writer) (err error) {
	if suites[suite] == nil {
		return fmt.Errorf("unknown suite %q: use %s", suite, suiteNames)
	}
	if min(r.rounds, r.jobs, r.replicas) < 0 || r.duration < 0 {
		return errors.New("-rounds, -for, -jobs and -replicas must not be negative")
	}
	start := time.Now()
	r.progress = func(format string, args ...any) {
		fmt.Fprintf(stderr, "%5.0f s  %s\n", time.Since(start).Seconds(), fmt.Sprintf(format, args...))
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	if r.nodes, err = r.startNodes(ctx, defaultNodes); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.nodes.Close()) }()
	info, err := r.nodes[0].Do(ctx, "INFO", "server")
	if err != nil {
		return err
	}
	table, err := suites[suite](ctx, r)
	if r.policy != "" {
		table.Title += ", with " + r.policy
	}
	if len(table.Rows) > 0 {
		fmt.Fprintf(stdout, "\n%s\n\n%s", report.ThisMachine(fmt.Sprint(info)), &table)
	}
	return err
}

// startNodes starts nodes that vote at once.
func (r *run) startNodes(
	ctx context.Context, n int, opts ...redisproc.Option,
) (redisproc.Nodes, error) {
	if r.policy != "" { // with enough memory, so that all libraries keep their keys
		opts = append(opts, redisproc.WithConfig("maxmemory 1gb", "maxmemory-policy "+r.policy))
	}
	nodes, err := redisproc.Start(ctx, n, opts...)
	if err != nil {
		return nil, err
	}
	if err := peers.Admit(ctx, nodes.Addrs()); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	return nodes, nil
}

// selects reports whether name contains one of the texts in filter, which "|" separates. A
// text that ends with "$" must end the name.
func selects(filter, name string) bool {
	return slices.ContainsFunc(strings.Split(filter, "|"),
		func(text string) bool { return strings.Contains(name+"$", text) })
}

func fixed(v float64, decimals int) string { return fmt.Sprintf("%.*f", decimals, v) }

func millis(d time.Duration) string { return fmt.Sprintf("%.4f ms", float64(d)/1e6) }
