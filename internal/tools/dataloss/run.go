package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9/logging"
)

// run runs all episodes and reports whether the outcome is as expected.
func run(ctx context.Context, s settings, out, progress io.Writer) (ok bool, err error) {
	logging.Disable() // go-redis logs a line for each node that is down
	var clusters []*cluster
	defer func() {
		for _, c := range clusters {
			err = errors.Join(err, c.close())
		}
	}()
	for i := range s.clusters {
		c, err := newCluster(ctx, s, uint64(i))
		if err != nil {
			return false, err
		}
		clusters = append(clusters, c)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	began := time.Now()
	reporter := &progressReporter{out: progress, total: s.count, began: began, clusters: clusters}
	var left atomic.Int64
	left.Store(int64(s.count))
	var running sync.WaitGroup
	for _, c := range clusters {
		running.Go(func() {
			if err := c.run(ctx, &left, reporter.episode); err != nil {
				stop(err)
			}
			if c.checker.violated() && s.expect {
				stop(errFound)
			}
		})
	}
	running.Wait()
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, errFound) {
		return false, cause
	}
	violations := report(out, s, clusters, time.Since(began))
	return (violations > 0) == s.expect, nil
}

// errFound ends a run that has found the expected violation.
var errFound = errors.New("found")

// A progressReporter prints a progress line every fifty episodes.
type progressReporter struct {
	out      io.Writer
	total    int
	began    time.Time
	clusters []*cluster
	done     atomic.Int64
}

func (t *progressReporter) episode() {
	n := t.done.Add(1)
	if n%50 != 0 {
		return
	}
	var all counts
	for _, c := range t.clusters {
		all.add(c.checker.sum())
	}
	fmt.Fprintf(t.out, "%d of %d episodes after %v: %d locks won, %d lost, %d double holds\n", n,
		t.total,
		time.Since(t.began).Round(time.Second), all.won, all.lost, all.doubleHolds)
}

// report prints the results and returns the number of violations.
func report(out io.Writer, s settings, clusters []*cluster, took time.Duration) int {
	line := func(what, format string, args ...any) {
		fmt.Fprintf(out, "%-32s %s\n", what, fmt.Sprintf(format, args...))
	}
	var all counts
	var episodes [nodes + 1]int
	total := 0
	for _, c := range clusters {
		all.add(c.checker.sum())
		for i, n := range c.episodes {
			episodes[i] += n
			total += n
		}
	}
	line("setup",
		"%d x %d redis-server processes without persistence, %d clients and %d names each,"+
			" TTL %v, guard %v, seed %d",
		len(clusters), nodes, s.clients, s.names, s.ttl, s.guard, s.seed)
	line("episodes", "%d in %v", total, took.Round(time.Second))
	for _, count := range restarted {
		line(fmt.Sprintf("  with %d nodes restarted empty", count), "%d", episodes[count])
	}
	line("locks won", "%d", all.won)
	line("locks lost", "%d, and %d more before their first use", all.lost, all.lostBeforeUse)
	line("attempts without a quorum", "%d", all.noQuorum)
	line("tokens that did not grow", "%d", all.badTokens)
	line("double holds", "%d", all.doubleHolds)
	for i, c := range clusters {
		for _, violation := range c.checker.violations {
			line(fmt.Sprintf("  cluster %d", i), "%s", violation)
		}
	}
	return all.doubleHolds + all.badTokens
}
