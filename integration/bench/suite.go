package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A suite selects workloads and their sizes. A workload without cases is not run.
type suite struct {
	name     string
	covers   string // what the suite measures
	fullAdds string // what the full suite measures in addition; may be empty
	takes    string // the usual duration
	timeout  time.Duration

	rounds                     int  // of pairs, hand-offs and waiting
	includeSingleNodeLibraries bool // whether pairs include the libraries that use one node

	lockUnlockCases    []lockUnlockCase
	lockUnlockDuration time.Duration // for one library in one round

	handoffs        []handoffCase
	handoffDuration time.Duration
	processes       int // worker processes for each library
	waiters         int // for the cost of waiting
	waitDuration    time.Duration

	elections []electionSeries

	holds   []int // numbers of held locks
	holdTTL time.Duration

	bursts      []burstCase
	burstRounds int

	ticks       []tickCase
	tickJobs    int
	tickRunTime time.Duration
	idle        bool
	rowDuration time.Duration // for one row of ticks or of idle cost; whole seconds

	fleet      fleetCase
	schedulers bool // whether to compare schedulers under faults

	outages []outageCase

	clusterCallers []int  // for pairs on a Redis Cluster
	clusterJobs    []int  // for ticks on a Redis Cluster: the jobs that are due each second
	keyPrefix      string // of the schedulers for ticks
}

const (
	// defaultNodes is the number of nodes for every workload but pairs.
	defaultNodes = 5
	// fewCallers is the concurrency of a typical service.
	fewCallers = 8
	// longDelay is the added round-trip delay that has targets of its own.
	longDelay = 20 * time.Millisecond
	// handoffDelay is long enough that round trips matter more than CPU time. It is shorter than
	// longDelay, because rueidislock treats a node that needs 20 ms as unreachable.
	handoffDelay = 10 * time.Millisecond
)

// suites returns all suites. The header of .ci/bench lists them too.
func suites() []suite {
	return []suite{
		shortSuite(), coreSuite(), delaySuite(), handoffSuite(), electionSuite(), holdSuite(),
		guardSuite(), tickSuite(), schedulersSuite(), fleetSuite(), idleSuite(), clusterSuite(),
		profileSuite(), fullSuite(),
	}
}

func shortSuite() suite {
	return suite{
		name: "short", takes: "under 90 s", timeout: 3 * time.Minute,
		covers: "lock + unlock with 1, 64 and 512 callers on five nodes, also with one node dead",
		rounds: 5, lockUnlockDuration: 700 * time.Millisecond,
		lockUnlockCases: []lockUnlockCase{
			{nodes: 5, callers: 1, allBaselines: true},
			{nodes: 5, callers: 64, allBaselines: true, faults: []fault{oneDead}},
			{nodes: 5, callers: 512, allBaselines: true, faults: []fault{oneDead}},
		},
	}
}

func coreSuite() suite {
	s := suite{
		name: "core", takes: "about 10 minutes", timeout: 18 * time.Minute,
		covers: "lock + unlock with 1 and 8 callers on 3 to 7 nodes, with and without added" +
			" delay; 64 and 512 callers, also with one node dead or frozen; hand-offs; 5,000 jobs" +
			" due at once; schedulers under faults",
		fullAdds: "64 and 512 callers with added delay and on three and seven nodes; two faulty" +
			" nodes; slow nodes; more cases of hand-offs and jobs; waiting; elections; held locks;" +
			" a one-minute node outage",
		rounds: 5, includeSingleNodeLibraries: true, lockUnlockDuration: 400 * time.Millisecond,
		handoffs:        []handoffCase{{16, 17, 0}, {16, 17, handoffDelay}},
		handoffDuration: 700 * time.Millisecond, processes: 4,
		bursts: []burstCase{{3, 5000}}, burstRounds: 3, schedulers: true,
	}
	for _, delay := range []time.Duration{0, time.Millisecond, longDelay} {
		for _, nodes := range []int{3, 5, 7} {
			for _, callers := range []int{1, fewCallers} {
				s.lockUnlockCases = append(s.lockUnlockCases,
					lockUnlockCase{nodes: nodes, callers: callers, delay: delay, callersBaseline: true})
			}
		}
	}
	for _, callers := range []int{64, 512} {
		s.lockUnlockCases = append(s.lockUnlockCases, lockUnlockCase{nodes: 5, callers: callers, allBaselines: true,
			faults: []fault{oneDead, oneFrozen}})
	}
	return s
}

func delaySuite() suite {
	s := suite{
		name: "delay", takes: "about 5 minutes", timeout: 8 * time.Minute,
		covers: "lock + unlock with 1 ms and 20 ms of added delay",
		rounds: 5, lockUnlockDuration: 2 * time.Second,
	}
	for _, delay := range []time.Duration{time.Millisecond, longDelay} {
		for _, callers := range []int{1, 64, 512} {
			s.lockUnlockCases = append(s.lockUnlockCases,
				lockUnlockCase{nodes: 5, callers: callers, delay: delay, callersBaseline: true})
		}
	}
	return s
}

func handoffSuite() suite {
	return suite{
		name: "handoff", takes: "about 5 minutes", timeout: 10 * time.Minute,
		covers: "hand-offs of one lock, also with 10 ms of added delay; the cost of waiting",
		rounds: 5, handoffDuration: 700 * time.Millisecond, processes: 4,
		handoffs: []handoffCase{{2, 3, 0}, {16, 17, 0}, {16, 1, 0}, {256, 16, 0},
			{2, 3, handoffDelay}, {16, 17, handoffDelay}},
		waiters: 16, waitDuration: 2 * time.Second,
	}
}

func electionSuite() suite {
	return suite{
		name: "election", takes: "a few minutes", timeout: 15 * time.Minute,
		covers: "2 to 20 clients try one lock at the same moment, 300 times each",
		elections: []electionSeries{
			{maxDelay: 2 * time.Millisecond, contenders: []int{2, 3, 5, 10, 20}, count: 300},
		},
	}
}

func holdSuite() suite {
	return suite{
		name: "hold", takes: "about a minute", timeout: 10 * time.Minute,
		covers: "one client holds and renews up to 100,000 locks",
		holds:  []int{1000, 10_000, 100_000}, holdTTL: 10 * time.Second,
	}
}

func guardSuite() suite {
	return suite{
		name: "guard", takes: "about 40 s", timeout: 3 * time.Minute,
		covers: "lock + unlock with and without the restart guard",
		rounds: 16, lockUnlockDuration: time.Second,
		lockUnlockCases: []lockUnlockCase{{nodes: 5, callers: 64, noPeers: true, guardOff: true}},
	}
}

func tickSuite() suite {
	const delay = 5 * time.Millisecond
	return suite{
		name: "tick", takes: "about 3 minutes", timeout: 6 * time.Minute,
		covers: "the start delay, round trips and commands of one tick",
		ticks:  []tickCase{{3, 0}, {1, 0}, {3, delay}, {1, delay}}, tickJobs: 1,
		rowDuration: 30 * time.Second,
	}
}

func schedulersSuite() suite {
	return suite{
		name: "schedulers", takes: "about 90 s", timeout: 8 * time.Minute,
		covers:     "quorumlock, gocron-redis-lock and River: start delay, and ticks under faults",
		schedulers: true,
	}
}

func fleetSuite() suite {
	return suite{
		name: "fleet", takes: "under 3 minutes", timeout: 6 * time.Minute,
		covers: "50 replicas with 1,000 jobs that are due every minute",
		fleet:  fleetCase{replicas: 50, jobs: 1000, period: time.Minute},
	}
}

func idleSuite() suite {
	return suite{
		name: "idle", takes: "about a minute", timeout: 3 * time.Minute,
		covers: "messages and CPU time of a process with one held lock and an idle scheduler",
		idle:   true, rowDuration: 30 * time.Second,
	}
}

func clusterSuite() suite {
	return suite{
		name: "cluster", takes: "about 2 minutes", timeout: 6 * time.Minute,
		covers: "lock + unlock on a Redis Cluster; the locks and ticks that one primary carries",
		rounds: 10, lockUnlockDuration: 600 * time.Millisecond, clusterCallers: []int{1, 64},
		clusterJobs: []int{100, 500, 1500},
		rowDuration: 16 * time.Second, // long enough for two scans for missed ticks
	}
}

func profileSuite() suite {
	return suite{
		name: "profile", takes: "about 10 s", timeout: 3 * time.Minute,
		covers: "lock + unlock with quorumlock alone, for use with -profile",
		rounds: 5, lockUnlockDuration: time.Second,
		lockUnlockCases: []lockUnlockCase{{nodes: 5, callers: 64, noPeers: true}},
	}
}

func fullSuite() suite {
	s := handoffSuite()
	s.name, s.takes, s.timeout = "full", "about half an hour", 45*time.Minute
	s.covers = "core, delay, handoff and hold, with more cases; elections; a one-minute node outage"
	s.includeSingleNodeLibraries, s.lockUnlockDuration = true, time.Second
	for _, c := range coreSuite().lockUnlockCases {
		if len(c.faults) > 0 {
			c.faults = []fault{oneDead, oneFrozen, oneSlow, twoDead, twoFrozen, twoSlow}
		}
		s.lockUnlockCases = append(s.lockUnlockCases, c)
	}
	for _, nodes := range []int{3, 7} {
		for _, callers := range []int{64, 512} {
			s.lockUnlockCases = append(s.lockUnlockCases, lockUnlockCase{nodes: nodes, callers: callers})
		}
	}
	for _, c := range delaySuite().lockUnlockCases {
		if c.callers > fewCallers {
			s.lockUnlockCases = append(s.lockUnlockCases, c)
		}
	}
	s.elections = []electionSeries{
		{maxDelay: 2 * time.Millisecond, contenders: []int{2, 3, 5, 10, 20}, count: 100},
		{maxDelay: 20 * time.Millisecond, contenders: []int{2, 3, 5, 10, 20}, count: 40},
	}
	s.holds, s.holdTTL = holdSuite().holds, holdSuite().holdTTL
	s.bursts = []burstCase{{3, 1}, {3, 100}, {3, 5000}, {10, 1}, {10, 100}, {50, 1}, {50, 100}}
	s.burstRounds, s.schedulers = 3, true
	s.outages = []outageCase{
		{fault: oneDead, callers: 512, duration: time.Minute},
		{fault: oneFrozen, callers: 512, duration: time.Minute},
	}
	return s
}

// suiteNamed returns the suite with the given name, or an error that lists all names.
func suiteNamed(name string) (suite, error) {
	var names []string
	for _, s := range suites() {
		if s.name == name {
			return s, nil
		}
		names = append(names, s.name)
	}
	return suite{}, fmt.Errorf("unknown suite %q: choose from %s", name, strings.Join(names, ", "))
}

// coverage says for the report what the suite measures.
func (s *suite) coverage() string {
	if s.fullAdds == "" {
		return s.covers
	}
	return s.covers + ". `make bench SUITE=full` adds: " + s.fullAdds
}

// healthyNodes returns the number of healthy nodes that the suite needs.
func (s *suite) healthyNodes() int {
	n := defaultNodes
	for _, c := range s.lockUnlockCases {
		n = max(n, c.nodes)
	}
	return n
}

// faults returns the distinct faults of all pair cases.
func (s *suite) faults() []fault {
	var all []fault
	for _, c := range s.lockUnlockCases {
		for _, f := range c.faults {
			if !slices.Contains(all, f) {
				all = append(all, f)
			}
		}
	}
	return all
}

// plural returns, for example, "1 caller" or "8 callers".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
