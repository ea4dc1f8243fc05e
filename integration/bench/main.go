// Command bench measures quorumlock and other Redis lock libraries in one run, and compares the
// figures with the project's targets. It starts its own redis-server processes on loopback.
//
//	go run ./bench                # in integration/: the core suite, about ten minutes
//	go run ./bench -suite short   # lock + unlock only, under 90 s
//	go run ./bench -h             # all suites and flags
//
// "make bench SUITE=name" does the same, and installs redis-server if it is missing.
//
// A suite (suite.go) selects workloads and their sizes. Each workload has a file of its own:
//
//   - pair.go: lock + unlock without contention, by callers, nodes, added delay and node fault
//   - handoff.go: one lock passed between waiters in several processes, and the cost of waiting
//   - election.go: simultaneous attempts to take one lock, with delayed messages
//   - hold.go: many locks that are held and renewed
//   - burst.go: many jobs that are due at the same time
//   - tick.go: the cost of one tick, and the cost of an idle process
//   - fleet.go: many replicas with many periodic jobs
//   - outage.go: a node that is down for a minute and then returns
//   - rediscluster.go: locks and ticks on a Redis Cluster
//   - package schedulers: quorumlock, gocron-redis-lock and River under faults
//
// Libraries take turns within each round, so other load on the machine affects all of them alike.
// Package peers configures the libraries, package worker runs the processes for hand-offs, and
// package report formats the results.
//
// A missed target is printed, but is not a failure. The exit status is:
//
//   - 1 if the run could not finish, or if -out, -svg or -profile cannot be written, which is
//     checked before measuring
//   - 1 if quorumlock misbehaved: an election had no winner or several, a held lock was lost or not
//     renewed, or the number of goroutines grew with the number of held locks
//   - 2 for invalid flags
//   - 130 after an interrupt, which stops the nodes and removes their files; a second interrupt
//     ends the program at once
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/schedulers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/worker"
)

func main() {
	redis.SetLogger(discardLogger{}) // some workloads kill nodes on purpose
	worker.RunIfChild()
	os.Exit(command(os.Args[1:], os.Stdout, os.Stderr))
}

// command runs the program and returns its exit status.
func command(args []string, stdout, stderr io.Writer) int {
	opts, err := parseFlags(args, stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(stderr, "bench:", err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second interrupt ends the program at once
	err = run(ctx, opts, stdout, stderr)
	switch {
	case err != nil && ctx.Err() != nil:
		fmt.Fprintln(stderr, "bench: interrupted:", context.Cause(ctx))
		return 130
	case err != nil:
		fmt.Fprintln(stderr, "bench:", err)
		return 1
	}
	return 0
}

type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}

// A progressFunc prints one line about the progress of the run.
type progressFunc func(format string, args ...any)

func progressTo(out io.Writer) progressFunc {
	start := time.Now()
	return func(format string, args ...any) {
		fmt.Fprintf(out, "%5.0f s  %s\n", time.Since(start).Seconds(), fmt.Sprintf(format, args...))
	}
}

// run measures, prints the report and writes the files. It stops all nodes before it returns.
func run(ctx context.Context, opts options, stdout, stderr io.Writer) error {
	if err := opts.files.Check(); err != nil {
		return err
	}
	stopProfile, err := startProfile(opts.profileDir)
	if err != nil {
		return fmt.Errorf("-profile: %w", err)
	}
	timeout := opts.suite.timeout
	ctx, cancel := context.WithTimeoutCause(ctx, timeout,
		fmt.Errorf("timed out after %v: is the machine busy with something else?", timeout))
	defer cancel()
	start := time.Now()
	machine, res, err := measure(ctx, &opts.suite, progressTo(stderr))
	if err = errors.Join(err, stopProfile()); err != nil {
		return errors.Join(context.Cause(ctx), err)
	}
	r := res.report()
	r.Command, r.Machine, r.Start, r.Took = opts.command, machine, start, time.Since(start)
	return errors.Join(r.Print(stdout), opts.files.Write(r), res.checkBehavior())
}

// measure starts the nodes and runs all workloads of the suite.
func measure(
	ctx context.Context, s *suite, progress progressFunc,
) (m report.Machine, r results, err error) {
	r.suite = *s
	c, err := startCluster(ctx, s)
	if err != nil {
		return m, r, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	info, err := c.healthy[0].Do(ctx, "INFO", "server")
	if err != nil {
		return m, r, err
	}
	m = report.ThisMachine(fmt.Sprint(info))
	progress("nodes started: %d healthy, and %d sets of five with a fault", len(c.healthy),
		len(c.faulty))
	for _, workload := range []func(context.Context, *cluster, progressFunc) error{
		r.measureIdle, // first, or it pays for collecting the garbage of the others
		r.measurePairs, r.measureHandoffs, r.measureWaiting, r.measureElections, r.measureHolds,
		r.measureBursts, r.measureTicks, r.measureFleet, r.measureOutages, r.measureRedisCluster,
		r.measureSchedulers,
	} {
		if err := workload(ctx, c, progress); err != nil {
			return m, r, err
		}
	}
	return m, r, nil
}

func (r *results) measureSchedulers(
	ctx context.Context, _ *cluster, progress progressFunc,
) (err error) {
	if r.suite.schedulers {
		r.schedulers, err = schedulers.Measure(ctx, progress)
	}
	return err
}
