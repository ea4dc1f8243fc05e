package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A contestant repeats one operation with one library, or with the baseline.
type contestant struct {
	name          string
	plainCommands []string // see peers.Library
	run           func(ctx context.Context, d time.Duration) tally
	close         func() error
}

// A tally is what a contestant did in one turn.
type tally struct {
	operations, failed int64
	busy               time.Duration // the time that the operations took together
}

// A sample is the cost of one operation, in one turn.
type sample struct {
	took             time.Duration
	allocs, commands float64
	failed           int64
}

// settleTime is how long background work after the last operation is still counted.
const settleTime = 20 * time.Millisecond

// turnColumns are the columns of the rows that takeTurns adds.
var turnColumns = []report.Column{
	{Name: "case", Text: true}, {Name: "library", Text: true},
	{Name: "time", Help: "for one operation, in the median round. Concurrent callers share it."},
	{Name: "fastest"}, {Name: "slowest"},
	{Name: "relative", Help: "this row's time divided by quorumlock's, as the median of the" +
		" rounds. Above 1, quorumlock is faster."},
	{Name: "allocs", Help: "in the whole process, including background work."},
	{Name: "commands", Help: "sent to all nodes. A script call counts once, and can carry many" +
		" locks."},
	{Name: "failed"},
}

// takeTurns lets the contestants run in random order in each round, and adds a row for each.
func (r *run) takeTurns(
	ctx context.Context, t *report.Table, label string, nodes redisproc.Nodes, all []contestant,
) error {
	samples := make([][]sample, len(all))
	for range r.rounds {
		for _, i := range rand.Perm(len(all)) {
			s, err := all[i].takeTurn(ctx, nodes, r.duration)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", label, all[i].name, err)
			}
			samples[i] = append(samples[i], s)
		}
	}
	took := func(s sample) time.Duration { return s.took }
	for i, s := range samples {
		times := stats.Summarize(stats.Column(s, took))
		ratio, _ := stats.Ratio(stats.Column(samples[0], took), stats.Column(s, took))
		var failed int64
		for _, turn := range s {
			failed += turn.failed
		}
		t.Add(label, all[i].name, millis(times.Median), millis(times.Min), millis(times.Max),
			fixed(ratio, 2), fixed(stats.MedianOf(s, func(s sample) float64 { return s.allocs }), 0),
			fixed(stats.MedianOf(s, func(s sample) float64 { return s.commands }), 2),
			fmt.Sprint(failed))
	}
	r.progress("%s", label)
	return nil
}

// takeTurn measures one turn. It forces no garbage collection first. That would empty the pools and
// shrink the stacks of idle goroutines, and a service does not do it before each lock.
func (c *contestant) takeTurn(
	ctx context.Context, nodes redisproc.Nodes, d time.Duration,
) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, d+time.Minute)
	defer cancel()
	if err := resetCommandStats(ctx, nodes); err != nil {
		return sample{}, err
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	done := c.run(ctx, d)
	sleep.For(ctx, settleTime)
	runtime.ReadMemStats(&after)
	commands, err := readCommandStats(ctx, nodes)
	if err != nil {
		return sample{}, err
	}
	if done.operations == 0 {
		return sample{failed: done.failed}, nil
	}
	n := float64(done.operations)
	return sample{took: time.Duration(float64(done.busy) / n), failed: done.failed,
		allocs:   float64(after.Mallocs-before.Mallocs) / n,
		commands: float64(commands.sent(c.plainCommands)) / n}, nil
}

func closeAll(all []contestant) (err error) {
	for _, c := range all {
		err = errors.Join(err, c.close())
	}
	return err
}
