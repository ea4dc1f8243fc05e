package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/schedulers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
)

// results are the samples of all workloads of one run.
type results struct {
	suite        suite
	pairs        []pairResult
	longDelayRTT time.Duration // of a single PING with longDelay added; 0 if not measured
	handoffs     []handoffResult
	pipeRTT      time.Duration // see worker.Pool.PipeRoundTrip
	waits        []waitResult
	elections    []electionResult
	holds        []holdResult
	bursts       []burstResult
	ticks        []tickResult
	fleet        []fleetResult
	schedulers   schedulers.Result
	idle         []idleResult
	outages      []outageResult
	redisCluster redisClusterResult
}

// report returns the results as a Report. The caller adds the command, machine and times.
func (r *results) report() *report.Report {
	return &report.Report{Suite: r.suite.name, Coverage: r.suite.coverage(), Setup: setupNotes,
		Tables: r.tables(), Bars: r.bars(), Failures: r.failures()}
}

// findPairs returns the case on five nodes without added delay, or nil if it was not measured.
func (r *results) findPairs(callers int) *pairResult {
	for i := range r.pairs {
		if c := r.pairs[i].params; c.nodes == defaultNodes && c.callers == callers && c.delay == 0 {
			return &r.pairs[i]
		}
	}
	return nil
}

// findHandoffs returns the case in which each waiter has its own client, or nil if it was not
// measured.
func (r *results) findHandoffs(waiters int, delay time.Duration) *handoffResult {
	for i := range r.handoffs {
		c := r.handoffs[i].params
		if c.waiters == waiters && c.clients > waiters && c.delay == delay {
			return &r.handoffs[i]
		}
	}
	return nil
}

func (r *results) hasDelayedPairs() bool {
	return slices.ContainsFunc(r.pairs, func(p pairResult) bool { return p.params.delay > 0 })
}

var errMisbehaved = errors.New("quorumlock misbehaved")

// checkBehavior returns an errMisbehaved for each result that is wrong, as opposed to slow.
func (r *results) checkBehavior() error {
	var errs []error
	fail := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("%w: %s", errMisbehaved, fmt.Sprintf(format, args...)))
	}
	for _, e := range r.elections {
		if ours := e.tallies[0]; ours.noWinner+ours.severalWinners > 0 {
			fail("with %d contenders, %d elections had no winner and %d had several", e.contenders,
				ours.noWinner, ours.severalWinners)
		}
	}
	for _, h := range r.holds {
		if h.lost > 0 || h.held < h.locks || h.renewals < int64(h.locks) {
			fail("of %d locks, %d were lost and %d were still held, after %d renewals", h.locks,
				h.lost, h.held, h.renewals)
		}
		if h.goroutines > maxExtraGoroutines {
			fail("%d held locks added %d goroutines", h.locks, h.goroutines)
		}
	}
	return errors.Join(errs...)
}

// failures returns one line for the first failure of each library in each case.
func (r *results) failures() []string {
	var lines []string
	add := func(err error, format string, args ...any) {
		if err != nil {
			lines = append(lines, fmt.Sprintf(format, args...)+": "+err.Error())
		}
	}
	for _, p := range slices.Concat(r.pairs, r.redisCluster.pairs) {
		for i, name := range p.names {
			err := firstError(p.samples[i], func(s pairSample) error { return s.err })
			add(err, "pairs, %v, %s", p.params, name)
		}
	}
	for _, h := range r.handoffs {
		for i, lib := range h.libraries {
			err := firstError(h.samples[i], func(s handoffSample) error { return s.err })
			add(err, "hand-off, %v, %s", h.params, lib.Name)
		}
	}
	for _, w := range r.waits {
		for i, lib := range w.libraries {
			err := firstError(w.samples[i], func(s waitSample) error { return s.err })
			add(err, "waiting, %d waiters, %s", w.waiters, lib.Name)
		}
	}
	for _, e := range r.elections {
		for i, lib := range e.libraries {
			add(e.tallies[i].err, "elections, %d contenders, %s", e.contenders, lib.Name)
		}
	}
	for _, o := range r.outages {
		add(o.err, "%s for %v", o.params.fault, o.params.duration)
	}
	return append(lines, r.schedulers.Failures()...)
}

func firstError[S any](samples []S, errOf func(S) error) error {
	for _, s := range samples {
		if err := errOf(s); err != nil {
			return err
		}
	}
	return nil
}

// bars returns the chart's ratios. All compare quorumlock with redsync, except for one that
// compares it with the bare scripts.
func (r *results) bars() []report.Bar {
	var all []report.Bar
	for _, p := range r.pairs {
		b := report.Bar{Label: p.params.String(), Target: p.params.targetSpeedup()}
		b.Ratio, _ = stats.Ratio(p.times(ourName), p.fasterRedsync())
		all = append(all, b)
	}
	if p := r.findPairs(512); p != nil && p.params.allBaselines {
		b := report.Bar{Label: "512 callers, relative to the bare scripts", Target: 1 / 1.4}
		b.Ratio, _ = stats.Ratio(p.times(ourName), p.times(bareAllName))
		all = append(all, b)
	}
	for _, h := range r.handoffs {
		b := report.Bar{Label: fmt.Sprintf("hand-offs, %v", h.params)}
		b.Ratio, _ = stats.Ratio(h.seconds(ourName), h.fasterRedsync())
		if h.params == (handoffCase{16, 17, 0}) {
			b.Target = 50
		}
		all = append(all, b)
	}
	return all
}
