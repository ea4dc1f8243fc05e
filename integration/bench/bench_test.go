package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/worker"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// commandVariable makes the test binary act as the bench command.
const commandVariable = "QUORUMLOCK_BENCH_TEST_COMMAND"

func TestMain(m *testing.M) {
	redis.SetLogger(discardLogger{}) // some workloads kill nodes on purpose
	worker.RunIfChild()
	if os.Getenv(commandVariable) != "" {
		main()
	}
	os.Exit(m.Run())
}

// tinySuite runs every workload for a moment.
func tinySuite() suite {
	const ms = time.Millisecond
	return suite{
		name: "tiny", timeout: 3 * time.Minute, rounds: 2, includeSingleNodeLibraries: true,
		lockUnlockDuration: 20 * ms,
		lockUnlockCases: []lockUnlockCase{
			{nodes: 3, callers: 2, delay: 2 * ms, callersBaseline: true},
			{nodes: 5, callers: 1, allBaselines: true, guardOff: true},
			{nodes: 5, callers: 64, allBaselines: true,
				faults: []fault{oneDead, oneFrozen, oneSlow}},
		},
		handoffs: []handoffCase{
			{waiters: 2, clients: 3}, {waiters: 2, clients: 3, delay: 4 * ms}, {waiters: 6, clients: 1},
		},
		handoffDuration: 100 * ms, processes: 2,
		waiters: 3, waitDuration: 50 * ms,
		elections: []electionSeries{{maxDelay: ms, contenders: []int{2}, count: 2}},
		holds:     []int{50}, holdTTL: 2 * time.Second,
		bursts:      []burstCase{{replicas: 2, jobs: 3}, {replicas: 2, jobs: 1}},
		burstRounds: 1,
		ticks:       []tickCase{{replicas: 1, delay: 2 * ms}}, tickJobs: 1,
		idle: true, rowDuration: 2 * time.Second,
		outages: []outageCase{
			{fault: oneDead, callers: 2, duration: 60 * ms},
			{fault: oneFrozen, callers: 2, duration: 60 * ms},
		},
	}
}

// TestRuns tests the program and asserts no timings. The subtests run in order, so that the last
// one can find goroutines that the others leaked.
func TestRuns(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	t.Run("every workload is run and printed", testEveryWorkload)
	t.Run("every election has exactly one winner", testElections)
	t.Run("held locks are renewed without goroutines", testHeldLocks)
	t.Run("a run that times out ends promptly", testTimeout)
	t.Run("no goroutine is left", testNoGoroutineLeft)
}

func testEveryWorkload(t *testing.T) {
	dir := t.TempDir()
	opts := options{suite: tinySuite(), command: "make bench", profileDir: dir, files: report.Files{
		Page: filepath.Join(dir, "bench.md"), Chart: filepath.Join(dir, "bench.svg")}}
	var out strings.Builder
	// On a busy machine a race for a lock can exceed the default NodeTimeout. testElections checks
	// such races with a longer timeout.
	if err := run(t.Context(), opts, &out, io.Discard); errors.Is(err, errMisbehaved) {
		t.Log(err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Log(out.String())
	wants := []string{"Targets", "Lock and unlock", "Hand-off", "Waiting", "Elections",
		"Held locks", "Many jobs", "Cost of one tick", "Idle process", "Node outage",
		nameWithFault(oneDead), nameWithFault(oneFrozen), nameWithFault(oneSlow), guardOffName,
		bareAllName, bareMajorityName, bareCallersName}
	for _, lib := range peers.All() {
		wants = append(wants, lib.Name)
	}
	for _, want := range wants {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not printed", want)
		}
	}
	for line := range strings.Lines(out.String()) {
		// On a busy machine the other libraries may time out, and our nodes may answer late.
		late := strings.Contains(line, "redsync") || strings.Contains(line, "rueidislock") ||
			strings.Contains(line, "no answer in time")
		if strings.HasPrefix(line, "first failure") && !late {
			t.Error(line)
		}
	}
	for file, wants := range map[string][]string{
		"bench.md": {"(bench.svg)", "`make bench`"}, "bench.svg": {"</svg>"},
		"cpu.pprof": nil, "allocs.pprof": nil,
	} {
		data, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil || len(data) == 0 {
			t.Errorf("%s: got %d bytes, %v", file, len(data), err)
		}
		for _, want := range wants {
			if !strings.Contains(string(data), want) {
				t.Errorf("%s lacks %s:\n%s", file, want, data)
			}
		}
	}
}

func votingNodes(t *testing.T, count int) redisproc.Nodes {
	nodes := redisproc.ForTest(t, count)
	if err := peers.Admit(t.Context(), nodes.Addrs()); err != nil {
		t.Fatal(err)
	}
	return nodes
}

func testElections(t *testing.T) {
	addrs := votingNodes(t, defaultNodes).Addrs()
	// On a busy machine, twenty clients in one process exceed the default NodeTimeout.
	open := peers.OpenQuorumlock(func(cfg *redlock.Config) { cfg.NodeTimeout = 2 * time.Second })
	libs := []peers.Library{{Name: ourName, Open: open}}
	series := electionSeries{maxDelay: 2 * time.Millisecond, count: 20}
	var r results
	for _, contenders := range []int{2, 5, 20} {
		result, err := series.measure(t.Context(), libs, addrs, contenders)
		if err != nil {
			t.Fatal(err)
		}
		r.elections = append(r.elections, result)
	}
	if err := r.checkBehavior(); err != nil {
		t.Error(err)
	}
}

func testHeldLocks(t *testing.T) {
	result, err := measureHold(t.Context(), votingNodes(t, 3), 500, 3*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if err := (&results{holds: []holdResult{result}}).checkBehavior(); err != nil {
		t.Error(err)
	}
}

func testTimeout(t *testing.T) {
	s := tinySuite()
	s.idle, s.lockUnlockDuration, s.timeout = false, time.Minute, 2*time.Second
	start := time.Now()
	err := run(t.Context(), options{suite: s}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "timed out after 2s") {
		t.Errorf("got %v, want a timeout error", err)
	}
	if took := time.Since(start); took > 30*time.Second {
		t.Errorf("ended after %v, want soon after 2 s", took)
	}
}

// testNoGoroutineLeft gives goroutines up to five seconds to exit.
func testNoGoroutineLeft(t *testing.T) {
	var left []string
	for range 100 {
		if left = nonTestGoroutines(); len(left) == 0 {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	t.Errorf("%d goroutines are left:\n%s", len(left), strings.Join(left, "\n\n"))
}

// nonTestGoroutines returns the stacks of goroutines that the libraries or this program started.
func nonTestGoroutines() []string {
	all := make([]byte, 1<<20)
	all = all[:runtime.Stack(all, true)]
	var stacks []string
	for stack := range strings.SplitSeq(string(all), "\n\n") {
		isTest := strings.Contains(stack, "testing.tRunner(") ||
			strings.Contains(stack, "testing.(*M)")
		if strings.Contains(stack, "github.com/") && !isTest {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}
