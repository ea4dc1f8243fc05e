package main

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
)

// A target is a limit that the project has set for a figure, together with the measured value.
type target struct {
	text     string
	got      float64
	measured bool
	limit    float64
	isMin    bool // the limit is a minimum; otherwise it is a maximum
	format   func(float64) string
	baseline string // the same figure without any library; empty if there is none
}

func atLeast(text string, limit, got float64, measured bool, format func(float64) string) target {
	t := atMost(text, limit, got, measured, format)
	t.isMin = true
	return t
}

func atMost(text string, limit, got float64, measured bool, format func(float64) string) target {
	return target{text: text, limit: limit, got: got, measured: measured, format: format}
}

// withBaseline appends a baseline, if it was measured.
func (t target) withBaseline(value float64, measured bool, name string) target {
	if !measured {
		return t
	}
	if t.baseline != "" {
		t.baseline += "; "
	}
	t.baseline += fmt.Sprintf("%s (%s)", t.format(value), name)
	return t
}

func (t *target) result() string {
	switch {
	case !t.measured:
		return "not measured"
	case t.isMin && t.got >= t.limit, !t.isMin && t.got <= t.limit:
		return "met"
	}
	return "missed"
}

// value returns the measured value as text.
func (t *target) value() string {
	if !t.measured {
		return "-"
	}
	return t.format(t.got)
}

func asRatio(v float64) string { return report.FormatRatio(v) }

func asNumber(v float64) string {
	if v == math.Trunc(v) || v >= 1000 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// targets returns the targets of all workloads that were run.
func (r *results) targets() []target {
	return slices.Concat(r.pairTargets(), r.handoffTargets(), r.electionTargets(), r.holdTargets(),
		r.burstTargets(), r.tickTargets(), r.idleTargets(), r.outageTargets(), r.clusterTargets())
}

// Names of baselines that are not rows of the pair table.
const (
	twoPingsName = "two PINGs in a row"
	relayName    = "relay"
)

// targetSpeedup returns how many times as fast as redsync quorumlock should be in this case.
func (c lockUnlockCase) targetSpeedup() float64 {
	if c.nodes != defaultNodes || c.delay > 0 {
		return 1
	}
	return max(1, map[int]float64{1: 1.15, 64: 8.5, 512: 9}[c.callers])
}

func (r *results) pairTargets() []target {
	var all []target
	for _, p := range r.pairs {
		if len(p.fasterRedsync()) > 0 {
			all = append(all, p.redsyncTarget())
		}
		if p.params.delay == longDelay && p.params.nodes == defaultNodes {
			all = append(all, p.idealTarget(r.longDelayRTT))
		}
		if p.params.guardOff {
			got, ok := stats.Ratio(p.times(ourName), p.times(guardOffName))
			all = append(all, atLeast(plural(p.params.callers, "caller")+": at least 0.9x the"+
				" throughput without the restart guard", 0.9, got, ok, asRatio))
		}
		for _, f := range p.params.faults {
			if f.nodes() > 1 || f.isSlow() {
				continue // these faults have no target
			}
			got, ok := stats.Ratio(p.times(ourName), p.times(nameWithFault(f)))
			text := fmt.Sprintf("%d callers, %s: at most 1.10x the time with healthy nodes",
				p.params.callers, f)
			all = append(all, atMost(text, 1.10, got, ok, asRatio))
		}
	}
	if p := r.findPairs(512); p != nil && p.params.allBaselines {
		got, ok := stats.Ratio(p.times(bareAllName), p.times(ourName))
		all = append(all, atMost("512 callers: at most 1.4x the time of the bare scripts on all"+
			" nodes", 1.4, got, ok, asRatio))
	}
	if p := r.findPairs(64); p != nil {
		allocs := stats.MedianOf(p.samples[0], func(s pairSample) float64 { return s.allocs })
		bytes := stats.MedianOf(p.samples[0], func(s pairSample) float64 { return s.bytes })
		all = append(all,
			atMost("64 callers: at most 40 allocations per pair", 40, allocs, allocs > 0, asNumber),
			atMost("64 callers: at most 3,000 bytes per pair", 3000, bytes, bytes > 0, asNumber))
	}
	return all
}

// redsyncTarget compares quorumlock and the baselines with the faster redsync variant.
func (r *pairResult) redsyncTarget() target {
	want := r.params.targetSpeedup()
	got, ok := stats.Ratio(r.times(ourName), r.fasterRedsync())
	text := fmt.Sprintf("%v: at least %gx as fast as redsync", r.params, want)
	t := atLeast(text, want, got, ok, asRatio)
	for _, name := range []string{bareMajorityName, bareCallersName} {
		ratio, ok := stats.Ratio(r.times(name), r.fasterRedsync())
		t = t.withBaseline(ratio, ok, name)
	}
	return t
}

// idealTarget compares a case that has longDelay with two ideal round trips.
func (r *pairResult) idealTarget(rtt time.Duration) target {
	limit := 1.35
	if r.params.callers == 1 {
		limit = 1.05
	}
	text := fmt.Sprintf("%s, %v of added delay: at most %gx the ideal time",
		plural(r.params.callers, "caller"), longDelay, limit)
	got, ok := r.ratioToIdeal(ourName)
	bare, bareOK := r.ratioToIdeal(bareCallersName)
	return atMost(text, limit, got, ok, asRatio).
		withBaseline(float64(rtt)/float64(longDelay), rtt > 0, twoPingsName).
		withBaseline(bare, bareOK, bareCallersName)
}

// handoffTargets covers hand-offs and waiting.
func (r *results) handoffTargets() []target {
	var all []target
	if h := r.findHandoffs(16, 0); h != nil {
		got, ok := stats.Ratio(h.seconds(ourName), h.fasterRedsync())
		relay, relayOK := stats.Ratio(h.seconds(peers.RelayName), h.fasterRedsync())
		const text = "16 waiters: at least 50x redsync's hand-offs per second"
		all = append(all,
			atLeast(text, 50, got, ok, asRatio).withBaseline(relay, relayOK, relayName),
			h.rueidislockTarget(ourName), h.rueidislockTarget(peers.QuorumlockOneNodeName))
	}
	if h := r.findHandoffs(16, handoffDelay); h != nil {
		all = append(all, h.rueidislockTarget(ourName))
	}
	if h := r.findHandoffs(2, 0); h != nil && h.rtt > 0 {
		roundTrips := func(name string) float64 {
			return float64(stats.Median(h.p99(name))) / float64(h.rtt)
		}
		got, relay := roundTrips(ourName), roundTrips(peers.RelayName)
		const text = "2 waiters: p99 hand-off latency under 5 round trips"
		all = append(all,
			atMost(text, 5, got, got > 0, asNumber).withBaseline(relay, relay > 0, relayName))
	}
	for _, w := range r.waits {
		text := fmt.Sprintf("%d waiters: under 1 command per waiter and second", w.waiters)
		got := stats.Median(w.commands(0))
		all = append(all, atMost(text, 1, got, len(w.samples[0]) > 0, asNumber))
	}
	return all
}

// rueidislockTarget compares hand-off latency with rueidislock, which uses one node. On loopback
// the latency is mostly CPU time, which grows with the number of nodes, so quorumlock is also
// compared on one node. With added delay the latency is mostly round trips.
func (r *handoffResult) rueidislockTarget(ours string) target {
	setup := "five nodes"
	switch {
	case r.params.delay > 0:
		setup = fmt.Sprintf("five nodes, %v of added delay", r.params.delay)
	case ours == peers.QuorumlockOneNodeName:
		setup = "one node"
	}
	text := fmt.Sprintf("%d waiters, %s: median hand-off latency at most 1x rueidislock's",
		r.params.waiters, setup)
	got, ok := stats.Ratio(r.p50(peers.RueidislockName), r.p50(ours))
	t := atMost(text, 1, got, ok, asRatio)
	if ours == peers.QuorumlockOneNodeName {
		return t // the relay uses three nodes, so it is no baseline for one
	}
	relay, ok := stats.Ratio(r.p50(peers.RueidislockName), r.p50(peers.RelayName))
	return t.withBaseline(relay, ok, relayName)
}

func (r *results) electionTargets() []target {
	var total, noWinner, several int
	for _, e := range r.elections {
		total += e.tallies[0].elections
		noWinner += e.tallies[0].noWinner
		several += e.tallies[0].severalWinners
	}
	if total == 0 {
		return nil
	}
	prefix := fmt.Sprintf("%d elections: ", total)
	return []target{
		atMost(prefix+"none without a winner", 0, float64(noWinner), true, asNumber),
		atMost(prefix+"none with two winners", 0, float64(several), true, asNumber),
	}
}

// maxExtraGoroutines allows for the connections that a burst of requests opens. More goroutines
// than that mean that their number grows with the load.
const maxExtraGoroutines = 100

// holdTargets covers only runs with at least 100,000 locks.
func (r *results) holdTargets() []target {
	var all []target
	for _, h := range r.holds {
		if h.locks < 100_000 {
			continue
		}
		prefix := fmt.Sprintf("%d held locks: ", h.locks)
		all = append(all,
			atMost(prefix+"under 1,000 bytes each", 1000, h.bytes, true, asNumber),
			atMost(prefix+"at most 100 more goroutines than with 1 % of the locks",
				maxExtraGoroutines, float64(h.goroutines), true, asNumber),
			atMost(prefix+"none lost or expired", 0, float64(h.locks-h.held), true, asNumber),
			atMost(prefix+"renewed with under one core", 1, h.cores, h.cores > 0, asNumber))
	}
	return all
}

// burstTargets covers only 5,000 jobs on three replicas.
func (r *results) burstTargets() []target {
	var all []target
	for _, b := range r.bursts {
		if b.name != ourName || b.params != (burstCase{3, 5000}) {
			continue
		}
		wrong := 0
		for _, s := range b.samples {
			wrong += s.missing + s.repeated
		}
		last := stats.MedianOf(b.samples, func(s burstSample) float64 { return s.last.Seconds() })
		const prefix = "5,000 jobs due at once, 3 replicas: "
		measured := len(b.samples) > 0
		all = append(all,
			atMost(prefix+"all start within 2.4 seconds", 2.4, last, measured, asNumber),
			atMost(prefix+"none missing or repeated", 0, float64(wrong), measured, asNumber))
	}
	return all
}

// tickTargets covers only one job on three replicas.
func (r *results) tickTargets() []target {
	var all []target
	for _, t := range r.ticks {
		if t.params.replicas != 3 || r.suite.tickJobs != 1 {
			continue
		}
		const prefix, ms = "one tick, 3 replicas: ", float64(time.Millisecond)
		p50 := float64(stats.Quantile(t.startDelays, 0.5))
		p99 := float64(stats.Quantile(t.startDelays, 0.99))
		if t.params.delay > 0 {
			all = append(all, atMost(prefix+"with added delay, median start within 3.5 round trips",
				3.5, p50/float64(t.rtt), true, asNumber))
			continue
		}
		calls := t.scriptCalls / float64(len(t.startDelays))
		all = append(all,
			atMost(prefix+"median start within 3 ms", 3, p50/ms, true, asNumber),
			atMost(prefix+"p99 start within 8 ms", 8, p99/ms, true, asNumber),
			atMost(prefix+"at most 40 script calls", 40, calls, true, asNumber))
	}
	return all
}

func (r *results) idleTargets() []target {
	if len(r.idle) == 0 {
		return nil
	}
	messages, cpuPercent := r.idle[0].rates(r.suite.rowDuration)
	_, pingPercent := r.idle[1].rates(r.suite.rowDuration)
	return []target{
		atMost("idle: at most 1 message per node and second", 1, messages, true, asNumber),
		atMost("idle: at most 0.1 % of a core", 0.1, cpuPercent, cpuPercent > 0, asNumber).
			withBaseline(pingPercent, pingPercent > 0, "PING only"),
	}
}

// outageTargets checks that an outage does not make goroutines or memory grow, or throughput fall.
func (r *results) outageTargets() []target {
	var all []target
	for _, o := range r.outages {
		prefix := fmt.Sprintf("%s for %v, %d callers: ", o.params.fault, o.params.duration,
			o.params.callers)
		all = append(all,
			atMost(prefix+"at most 100 more goroutines", maxExtraGoroutines,
				float64(o.maxGoroutines-o.healthy.goroutines), true, asNumber),
			atMost(prefix+"last heap sample at most 1.1x the first", 1.1,
				float64(o.last.heap)/float64(max(o.first.heap, 1)), true, asRatio),
			atLeast(prefix+"at least 0.9x the throughput before the outage", 0.9,
				o.rateDuring/max(o.rateBefore, 1), o.rateBefore > 0, asRatio),
			atMost(prefix+"all nodes vote within 1 second after the outage", 1,
				o.recovery.Seconds(), o.recovery > 0, asNumber))
	}
	return all
}
