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
	fmt.Fprintf(t.out, "%d of %d episodes after %v: %d locks won, %d lost, %d double holds\n", n, t.total,
		time.Since(t.began).Round(time.Second), all.won, all.lost, all.doubleHolds)
}
