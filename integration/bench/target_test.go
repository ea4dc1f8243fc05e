package main

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
)

func TestTargetResult(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		target target
		want   string
	}{
		{atLeast("", 10, 10, true, asRatio), "met"},
		{atLeast("", 10, 9.99, true, asRatio), "missed"},
		{atMost("", 0.75, 0.75, true, asRatio), "met"},
		{atMost("", 0.75, 0.76, true, asRatio), "missed"},
		{atMost("", 0.75, 0, false, asRatio), "not measured"},
	} {
		if got := tc.target.result(); got != tc.want {
			t.Errorf("%v with limit %v: got %q, want %q", tc.target.got, tc.target.limit, got,
				tc.want)
		}
	}
}

// rounds returns one sample for each time per pair.
func rounds(times ...time.Duration) []pairSample {
	var all []pairSample
	for _, d := range times {
		all = append(all, pairSample{perPair: d, allocs: 39, bytes: 3001, commands: 2})
	}
	return all
}

// sampleResults returns results with known ratios.
func sampleResults() results {
	names := []string{ourName, "redsync", "redsync fail-fast", bareAllName, bareMajorityName,
		bareCallersName, nameWithFault(oneDead)}
	redsync := []bool{false, true, true, false, false, false, false}
	return results{
		suite: suite{name: "sample", rounds: 3},
		pairs: []pairResult{
			{params: lockUnlockCase{nodes: 5, callers: 1}, names: names[:3], redsync: redsync[:3],
				samples: [][]pairSample{rounds(8, 8, 8), rounds(20, 20, 20), rounds(10, 10, 10)}},
			{params: lockUnlockCase{nodes: 5, callers: 64}, names: names[:3], redsync: redsync[:3],
				samples: [][]pairSample{rounds(1, 1, 1), rounds(9, 12, 20), rounds(11, 11, 11)}},
			{params: lockUnlockCase{nodes: 5, callers: 512, allBaselines: true, faults: []fault{oneDead}},
				names: names, redsync: redsync,
				samples: [][]pairSample{rounds(10), rounds(130), rounds(120), rounds(8), rounds(5),
					rounds(8), rounds(12)}},
		},
		handoffs: []handoffResult{{params: handoffCase{16, 17, 0}, libraries: peers.ForHandoff(0),
			samples: [][]handoffSample{
				{{perSecond: 1000, p50: 40, p99: 60, err: errors.New("broken once")}},
				{{perSecond: 10}}, {{perSecond: 20}}, {{perSecond: 4000, p50: 15}},
				{{perSecond: 5000, p50: 20}}, {{perSecond: 100}}, {{perSecond: 2000, p50: 16}},
			}}},
		waits: []waitResult{{waiters: 16, libraries: peers.ForWaiting(),
			samples: [][]waitSample{{{commands: 0.5}}, {{}}, {{}}, {{commands: 1}}, {{}}}}},
		elections: []electionResult{{maxDelay: time.Millisecond, contenders: 2,
			libraries: peers.WithQuorum(),
			tallies: []electionTally{{elections: 5}, {elections: 5, noWinner: 3},
				{elections: 5}}}},
	}
}

// outcome returns a target's value and result, and its baseline if it has one.
func outcome(t target) string {
	return strings.TrimSuffix(t.value()+" "+t.result()+", baseline "+t.baseline, ", baseline ")
}

func checkOutcomes(t *testing.T, r results, want ...string) {
	t.Helper()
	var got []string
	for _, target := range r.targets() {
		got = append(got, outcome(target))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTargetsOfSampleResults(t *testing.T) {
	t.Parallel()
	r := sampleResults()
	var got []string
	for _, target := range r.targets() {
		got = append(got, target.text+" => "+outcome(target))
	}
	const latency = "median hand-off latency at most 1x rueidislock's"
	want := []string{
		"5 nodes, 1 caller: at least 1.15x as fast as redsync => 1.25x met",
		"5 nodes, 64 callers: at least 8.5x as fast as redsync => 11.0x met",
		"5 nodes, 512 callers: at least 9x as fast as redsync => 12.0x met, baseline" +
			" 24.0x (bare scripts, majority); 15.0x (bare scripts, blocking callers)",
		"512 callers, one of five nodes dead: at most 1.10x the time with healthy nodes =>" +
			" 1.20x missed",
		"512 callers: at most 1.4x the time of the bare scripts on all nodes => 1.25x met",
		"64 callers: at most 40 allocations per pair => 39 met",
		"64 callers: at most 3,000 bytes per pair => 3001 missed",
		"16 waiters: at least 50x redsync's hand-offs per second => 50.0x met, baseline" +
			" 100x (relay)",
		"16 waiters, five nodes: " + latency + " => 2.00x missed, baseline 0.80x (relay)",
		"16 waiters, one node: " + latency + " => 0.75x met",
		"16 waiters: under 1 command per waiter and second => 0.50 met",
		"5 elections: none without a winner => 0 met",
		"5 elections: none with two winners => 0 met",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestEmptyResultsHaveNoTargets(t *testing.T) {
	t.Parallel()
	checkOutcomes(t, results{})
}

func TestDelayedPairsAreComparedWithTheIdeal(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	delayed := func(callers int, took ...time.Duration) pairResult {
		return pairResult{params: lockUnlockCase{nodes: 5, callers: callers, delay: 20 * ms},
			names: []string{ourName}, samples: [][]pairSample{rounds(took...)}}
	}
	r := results{pairs: []pairResult{
		delayed(1, 44*ms, 40*ms, 60*ms), delayed(64, 40*ms/64, ms, ms/2)}}
	checkOutcomes(t, r, "1.10x missed", "1.00x met")
	if row := r.pairTable().Rows[0]; !slices.Equal(row[len(row)-2:], []string{"20ms", "1.10x"}) {
		t.Errorf("got the row %q, want it to end with the delay and the ratio to the ideal", row)
	}
}

func TestDelayedPairsHaveTwoBaselines(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	checkOutcomes(t, results{longDelayRTT: 21 * ms, pairs: []pairResult{{
		params:  lockUnlockCase{nodes: 5, callers: 64, delay: longDelay, callersBaseline: true},
		names:   []string{ourName, bareCallersName},
		samples: [][]pairSample{rounds(ms), rounds(50 * ms / 64)}}}},
		"1.60x missed, baseline 1.05x (two PINGs in a row); 1.25x (bare scripts, blocking callers)")
}

func TestSlowerThanRedsyncMissesTheTarget(t *testing.T) {
	t.Parallel()
	checkOutcomes(t, results{pairs: []pairResult{{
		params: lockUnlockCase{nodes: 3, callers: 1, callersBaseline: true},
		names:  []string{ourName, "redsync", bareCallersName}, redsync: []bool{false, true, false},
		samples: [][]pairSample{rounds(110), rounds(100), rounds(80)}}}},
		"0.91x missed, baseline 1.25x (bare scripts, blocking callers)")
}

func TestGuardTarget(t *testing.T) {
	t.Parallel()
	checkOutcomes(t, results{pairs: []pairResult{{
		params:  lockUnlockCase{nodes: 5, callers: 8, guardOff: true},
		names:   []string{ourName, guardOffName},
		samples: [][]pairSample{rounds(100), rounds(89)}}}},
		"0.89x missed")
}

func TestHoldAndBurstTargetsCoverOnlyTheLargestCase(t *testing.T) {
	t.Parallel()
	checkOutcomes(t, results{
		holds: []holdResult{{locks: 1000, bytes: 5000},
			{locks: 100_000, bytes: 600, goroutines: 101, held: 100_000, cores: 0.5}},
		bursts: []burstResult{
			{params: burstCase{3, 5000}, name: peers.GocronName,
				samples: []burstSample{{repeated: 9}}},
			{params: burstCase{3, 1}, name: ourName, samples: []burstSample{{missing: 1}}},
			{params: burstCase{3, 5000}, name: ourName, samples: []burstSample{
				{last: 4 * time.Second, repeated: 1}, {last: time.Second},
				{last: 2 * time.Second}}}},
	}, "600 met", "101 missed", "0 met", "0.50 met", "2 met", "1 missed")
}

func TestTickAndIdleTargets(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	checkOutcomes(t, results{
		suite: suite{tickJobs: 1, rowDuration: 10 * time.Second},
		ticks: []tickResult{
			{params: tickCase{3, 0}, startDelays: []time.Duration{2 * ms, 9 * ms},
				traffic: traffic{scriptCalls: 76}},
			{params: tickCase{1, 0}, startDelays: []time.Duration{time.Second}},
			{params: tickCase{3, 5 * ms}, rtt: 5 * ms, startDelays: []time.Duration{17 * ms}}},
		idle: []idleResult{{traffic: traffic{messages: 40, cpuTime: 20 * ms}},
			{traffic: traffic{cpuTime: 7 * ms}}},
	}, "2 met", "9 missed", "38 met", "3.40 met", "0.80 met",
		"0.20 missed, baseline 0.07 (PING only)")
}

func TestAnOutageIsComparedWithTheTimeBefore(t *testing.T) {
	t.Parallel()
	checkOutcomes(t, results{outages: []outageResult{{
		params: outageCase{fault: oneDead, callers: 2}, rateBefore: 100, rateDuring: 89,
		healthy: usage{goroutines: 10}, maxGoroutines: 110,
		first: usage{heap: 1000}, last: usage{heap: 1200}, recovery: 900 * time.Millisecond}}},
		"100 met", "1.20x missed", "0.89x missed", "0.90 met")
}

func TestHandoffP99HasTheRelayAsBaseline(t *testing.T) {
	t.Parallel()
	checkOutcomes(t, results{handoffs: []handoffResult{{params: handoffCase{2, 3, 0}, rtt: 2,
		libraries: []peers.Library{{Name: ourName}, {Name: peers.RelayName}},
		samples:   [][]handoffSample{{{p99: 40}}, {{p99: 15}}}}}},
		"20 missed, baseline 7.50 (relay)")
}

func TestDelayedHandoffsAreComparedWithRueidislock(t *testing.T) {
	t.Parallel()
	libs := peers.ForHandoff(handoffDelay)
	samples := make([][]handoffSample, len(libs))
	for i := range samples {
		samples[i] = []handoffSample{{p50: 20}}
	}
	samples[0][0].p50 = 10
	r := results{handoffs: []handoffResult{{params: handoffCase{16, 17, handoffDelay},
		libraries: libs, samples: samples}}}
	checkOutcomes(t, r, "0.50x met")
	if text := r.targets()[0].text; !strings.Contains(text, "10ms of added delay") {
		t.Errorf("the target %q does not name the delay", text)
	}
}
