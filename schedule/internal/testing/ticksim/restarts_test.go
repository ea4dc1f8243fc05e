package ticksim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// TestEmptyRestarts follows one tick of Locker.NewScheduler through restarts in which most or all
// nodes lose their data. Each seed plays every scene. Odd seeds have one node, and the others three
// or five. It takes QUORUMLOCK_SEED and QUORUMLOCK_SEEDS.
func TestEmptyRestarts(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 6)
	var scenarios []*scenario
	for seed := first; seed < first+seeds; seed++ {
		for i := range restartScenes {
			sc := newScenario(seed, noonsBeforeClockChange[0])
			sc.restarts = &restartScenes[i]
			sc.length = 0
			sc.onLocker = true
			sc.faultFree = true
			sc.replicas = 1 + int(seed+1)%3
			if seed%2 == 1 {
				sc.nodes = 1
			}
			scenarios = append(scenarios, sc)
		}
	}
	simulateAll(t, scenarios)
}

// The jobs of TestEmptyRestarts, without and with RepeatUnfinished. Both have a tick at the start
// of the scenario, and no later tick ends its repeats.
const (
	plainJob     = "plain"
	repeatingJob = "repeating"

	restartJobInterval = 2 * time.Hour
	restartRunTime     = 40 * time.Second
)

const restartStream = 8000

// A restartSim plays a restartScene.
type restartSim struct {
	*cluster
	rand   *rand.Rand
	faults *nodeFaultInjector
}

// runRestarts simulates the scenario's scene, and returns all violations.
func (cl *cluster) runRestarts() []string {
	s := &restartSim{cl, cl.rand(restartStream), newNodeFaultInjector(cl)}
	close(cl.over) // so that a restart does not wait for the node's vote, and no action gets lost
	jobs := config{newJobConfig(plainJob, restartJobInterval, atMostOnce),
		newJobConfig(repeatingJob, restartJobInterval, repeating)}
	for i := range jobs {
		jobs[i].durations = []time.Duration{restartRunTime}
	}
	for i := range cl.replicas {
		cl.members = append(cl.members, newReplica(cl, i, jobs))
	}
	time.Sleep(time.Until(cl.start.Add(-maxSkew - time.Second)))
	cl.restarts.play(s)
	time.Sleep(restartRunTime + reportWithin)
	for _, r := range cl.members {
		r.current.redeploy()
	}
	cl.background.Wait()
	cl.trace.Records(cl.nodes...)
	return s.check()
}

// restartEmpty stops a majority of the nodes, or more, and restarts them without their data.
func (s *restartSim) restartEmpty(down time.Duration) {
	var all sync.WaitGroup
	for _, i := range s.rand.Perm(len(s.nodes))[:pick(s.rand, s.majority(), len(s.nodes))] {
		all.Go(func() { s.faults.failAs(i, restartsEmpty, down) })
	}
	all.Wait()
}

func (s *restartSim) restartBriefly() { s.restartEmpty(between(s.rand, 0, 5*time.Second)) }

// restartAtTick keeps the nodes down until the tick is at least d old.
func (s *restartSim) restartAtTick(d time.Duration) {
	s.restartEmpty(time.Until(s.start) + d + between(s.rand, time.Second, 5*time.Second))
}

// snapshots returns the present data of each node.
func (s *restartSim) snapshots() (all []*fakenode.Snapshot) {
	for _, n := range s.nodes {
		all = append(all, n.Snapshot())
	}
	return all
}

// takeSnapshots returns a function that restarts all nodes with the data that they have now.
func (s *restartSim) takeSnapshots() (restore func()) {
	snapshots := s.snapshots()
	return func() {
		for i, n := range s.nodes {
			done := s.checker.startNodeFault(i, restartsWithData)
			s.trace.Printf(n.Name(), "fault: restarts from its snapshot")
			n.RestartFromSnapshot(snapshots[i])
			done()
		}
	}
}

// replace kills a process or shuts it down, and starts its successor.
func (s *restartSim) replace(p *process) {
	s.stop(p)
	p.replica.start()
}

// stop kills a process or shuts it down.
func (s *restartSim) stop(p *process) {
	if s.rand.IntN(2) == 0 {
		s.counts.crashes.Add(1)
		p.crash("crashed")
	} else {
		s.counts.redeploys.Add(1)
		p.redeploy()
	}
}

// duringRuns calls fault at a random time of each of the next n runs of repeatingJob. It returns
// early if no run starts.
func (s *restartSim) duringRuns(n int, fault func(runner *process)) {
	for range n {
		runner := s.awaitRun()
		if runner == nil {
			return
		}
		time.Sleep(between(s.rand, 0, pick(s.rand, time.Second, restartRunTime/2)))
		fault(runner)
	}
}

// awaitRun returns the process of the next run of repeatingJob, or nil if none starts in time.
func (s *restartSim) awaitRun() *process {
	runs := func() []*attempt {
		s.checker.mu.Lock()
		defer s.checker.mu.Unlock()
		return s.checker.runs[repeatingJob]
	}
	before := len(runs())
	for end := time.Now().Add(reportWithin); time.Now().Before(end); {
		time.Sleep(time.Second / 4)
		if all := runs(); len(all) > before {
			return all[before].by
		}
	}
	return nil
}

// check returns all violations. onRunStart has checked that the plain job started no tick twice,
// and that each process counted its starts upwards.
func (s *restartSim) check() []string {
	c := s.checker
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range slices.Concat(c.runs[plainJob], c.runs[repeatingJob]) {
		s.counts.ran.Add(1)
		if !r.At.Equal(s.start) {
			c.Errorf("%v ran, but was due before any replica had the job", idOf(r.Tick))
		}
	}
	s.counts.due.Add(2)
	plain := c.logOf(tickID{plainJob, s.start.UnixMilli()})
	if s.restarts.reportsLoss && !plain.completed() && len(plain.reports) == 0 {
		c.Errorf("the plain job neither finished nor was reported: %v", plain)
	}
	h := c.logOf(tickID{repeatingJob, s.start.UnixMilli()})
	s.counts.reason(fmt.Sprintf("%s: %2d starts, finished: %v, reported: %v", s.restarts.name,
		len(h.runs), h.succeeded(), len(h.reports) > 0))
	s.checkStarts(h)
	if want := s.restarts.want; !want.holds(h) {
		c.Errorf("want that the tick %s: %v", want.what, h)
	}
	return c.errs
}

// checkStarts checks the number of a tick's starts in each process, and in all.
func (s *restartSim) checkStarts(h *tickLog) {
	starts := map[*process]int{}
	for _, r := range h.runs {
		starts[r.by]++
		if starts[r.by] > repeatStarts {
			s.checker.Errorf("one process has more than %d starts: %v", repeatStarts, h)
		}
	}
	if limit := repeatStarts * s.replicas; len(h.runs) > limit && !s.restarts.losesCount {
		s.checker.Errorf("got %d starts, want at most %d: %v", len(h.runs), limit, h)
	}
}
