package ticksim

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

// A cluster holds the nodes and replicas of one simulation.
type cluster struct {
	*scenario
	checker    *checker
	counts     *counts
	trace      *seeded.Trace
	nodes      []*fakenode.Node
	outages    []fault
	members    []*replica
	table      *table         // nil unless sourced
	database   *database      // nil unless checkpointed
	emptied    chan struct{}  // capacity 1; a node has restarted empty
	over       chan struct{}  // closed when fault injection ends
	background sync.WaitGroup // background goroutines, mostly of processes that are ending
	from       time.Time      // ticks after this time must run
	stallEnd   atomic.Int64   // of the current or last stall, in Unix ns
}

const (
	warmUp   = time.Minute     // until the nodes vote and all clocks are synchronized
	coolDown = 3 * time.Minute // without faults, at the end

	maxSettleTime = 15 * time.Minute // after the end: enough to retry the longest run
)

// startNodes creates the fake nodes.
func (cl *cluster) startNodes() {
	r := cl.rand(scenarioStream + 100)
	for i := range cl.scenario.nodes {
		n := fakenode.New(fmt.Sprintf("node-%d:6379", i))
		n.SetServerConfig(fakenode.ServerConfig{Evicts: cl.evicts})
		n.StepClock(between(r, -maxNodeSkew, maxNodeSkew))
		n.Faults().DelayRequests(fakenode.Jitter(r.Uint64(), 0, cl.maxDelay))
		n.Faults().DelayReplies(fakenode.Jitter(r.Uint64(), 0, cl.maxDelay))
		n.OnExecuted(func(e fakenode.Executed) { cl.checker.onExecuted(i, e) })
		cl.nodes = append(cl.nodes, n)
	}
}

// run simulates the scenario in the caller's synctest bubble, and returns all violations.
func (sc *scenario) run(counts *counts, trace *seeded.Trace) []string {
	cl := &cluster{scenario: sc, counts: counts, trace: trace, outages: sc.pickOutages(),
		over: make(chan struct{}), emptied: make(chan struct{}, 1)}
	cl.checker = newChecker(cl)
	time.Sleep(time.Until(sc.start.Add(-warmUp - 17*time.Second)))
	if sc.mix != nil {
		return cl.playMix().check()
	}
	for _, s := range cl.outages {
		trace.Printf("network", "will fail from %v to %v", s.from.UTC(), s.to.UTC())
	}
	if cl.startNodes(); sc.checkpointed {
		return cl.runCheckpointed()
	} else if sc.slow.kind != "" {
		return cl.runSlow()
	} else if sc.restarts != nil {
		return cl.runRestarts()
	} else if sc.nights > 0 {
		return cl.runNights()
	}
	if sc.sourced {
		cl.table = newTable(cl)
	}
	for i := range sc.replicas {
		cl.members = append(cl.members, newReplica(cl, i, sc.firstConfig()))
	}
	time.Sleep(time.Until(sc.start))
	cl.from = time.Now()
	var injectors sync.WaitGroup
	switch {
	case sc.evicts != "":
		injectors.Go(cl.evictKeys)
	case sc.replays:
		injectors.Go(cl.replayThePast)
	default:
		injectors.Go(cl.checkHistories)
	}
	if !sc.faultFree {
		for _, s := range cl.members {
			injectors.Go(s.run)
		}
		injectors.Go(newNodeFaultInjector(cl).run)
	}
	if !sc.faultFree && !sc.changing && !sc.operated {
		injectors.Go(func() { cl.stallNodes(time.Minute, 15) })
	}
	if sc.sourced {
		injectors.Go(cl.table.runEdits)
		injectors.Go(cl.table.runDeploys)
	} else if sc.changing {
		injectors.Go(newDeployer(cl).run)
		injectors.Go(cl.checker.sampleSchedules)
	} else if sc.onLocker {
		injectors.Go(newDeployer(cl).deployOften)
	}
	if sc.operated {
		cl.startOperators(&injectors)
	}
	time.Sleep(sc.length - coolDown)
	close(cl.over)
	injectors.Wait()
	time.Sleep(time.Until(sc.start.Add(sc.length + 40*time.Second)))
	for end := sc.start.Add(sc.length); !sc.changing && !cl.checker.allResolved(end) &&
		sc.keepsRecords() && time.Since(end) < maxSettleTime; {
		time.Sleep(time.Minute)
	}
	if sc.keepsRecords() {
		cl.checkHistoriesOnce()
	}
	for _, s := range cl.members {
		s.current.redeploy()
	}
	cl.background.Wait()
	trace.Records(cl.nodes...)
	return cl.check()
}

// check returns all violations, after the processes have ended.
func (cl *cluster) check() []string {
	sc := cl.scenario
	if sc.sourced {
		return cl.table.check()
	}
	if sc.evicts != "" {
		return cl.checker.checkEvicted()
	}
	if sc.replays {
		return cl.checker.checkSingleStarts()
	}
	cl.checker.checkBounds()
	cl.checker.checkWaiting()
	if sc.operated {
		time.Sleep(time.Minute) // until repeated messages have arrived
		cl.checker.checkActions()
	}
	if sc.onLocker {
		cl.checker.checkInterruptions()
	}
	if sc.onLocker && !sc.operated {
		cl.checker.checkStarts()
	}
	if sc.changing {
		return cl.checker.checkDeploys()
	}
	return cl.checker.checkTicks(sc.start.Add(sc.length))
}
