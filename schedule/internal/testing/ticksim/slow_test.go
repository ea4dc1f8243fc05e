package ticksim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

// TestSlowness checks that slow nodes and replicas make ticks late, and not lost. It takes the same
// environment variables for its seeds as TestTicks.
func TestSlowness(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 6)
	var scenarios []*scenario
	for i := range seeds {
		scenarios = append(scenarios, newSlowScenario(first+i))
	}
	simulateAll(t, scenarios)
}

// A slowness delays messages, and loses none.
type slowness struct {
	kind  string
	delay time.Duration // the longest round trip or stall
}

// The kinds of slowness.
const (
	longTrips       = "all nodes have a long round trip"
	unevenTrips     = "each message has another delay"
	stalledNodes    = "each node stalls by itself"
	stalledReplicas = "each replica stalls by itself"
	stalledHost     = "all nodes and replicas stall together"
)

const (
	maxSlowness = 700 * time.Millisecond
	slowStream  = 8000 // plus the index of what stalls
	// runsFor is about how long a process runs between two stalls, as under a CPU limit.
	runsFor = 20 * time.Millisecond
)

// newSlowScenario returns a scenario whose only fault is slowness. Any 15 consecutive seeds have
// each kind on each number of nodes.
func newSlowScenario(seed uint64) *scenario {
	sc := &scenario{seed: seed, start: noonsBeforeClockChange[0], length: 3 * time.Minute, replicas: 3,
		nodes: 1 + 2*int(seed%3), maxDelay: time.Millisecond, faultFree: true}
	kinds := []string{stalledHost, longTrips, unevenTrips, stalledNodes, stalledReplicas}
	sc.slow = slowness{kinds[seed%5], between(sc.rand(scenarioStream), maxSlowness/7, maxSlowness)}
	return sc
}

// slowJobs returns a job every second, and three minutely jobs that are due at different times.
func slowJobs() []jobConfig {
	job := func(name, second string, every, offset time.Duration) jobConfig {
		return jobConfig{name: name, every: every, attempts: 1, history: 20,
			durations: []time.Duration{0, every / 5},
			when:      func() gocron.JobDefinition { return gocron.CronJob(second+" * * * * *", true) },
			due: func(from, to time.Time) []time.Time {
				return slices.DeleteFunc(ticktest.Every(time.Second, from, to),
					func(at time.Time) bool { return at.Sub(at.Truncate(every)) != offset })
			}}
	}
	jobs := []jobConfig{job("second", "*", time.Second, 0)}
	for _, second := range []int{1, 20, 40} {
		jobs = append(jobs, job(fmt.Sprint("minute-", second), fmt.Sprint(second), time.Minute,
			time.Duration(second)*time.Second))
	}
	return jobs
}

// runSlow simulates a scenario with slowness, and returns all violations. The slowness outlasts the
// checked ticks until they are resolved, or their reports are overdue.
func (cl *cluster) runSlow() []string {
	time.Sleep(time.Until(cl.start.Add(-16 * time.Second))) // enough for the nodes' quarantine
	for i := range cl.replicas {
		cl.members = append(cl.members, newReplica(cl, i, cl.jobs()))
	}
	time.Sleep(time.Until(cl.start) + between(cl.rand(slowStream-1), 0, time.Second))
	cl.from = time.Now()
	var injectors sync.WaitGroup
	cl.slowDown(&injectors)
	end := cl.start.Add(cl.length)
	time.Sleep(time.Until(end))
	for cl.checker.openSlowTicks(end) != nil && time.Since(end) < reportWithin {
		time.Sleep(time.Second)
	}
	cl.checker.checkSlowTicks(end)
	close(cl.over)
	injectors.Wait()
	for _, r := range cl.members {
		r.current.redeploy()
	}
	cl.background.Wait()
	cl.trace.Records(cl.nodes...)
	return cl.checker.errs
}

// slowDown starts the scenario's slowness. Stalls end with the other faults.
func (cl *cluster) slowDown(injectors *sync.WaitGroup) {
	cl.trace.Printf("network", "fault: %s, for up to %v", cl.slow.kind, cl.slow.delay)
	var processes []*process
	for _, r := range cl.members {
		processes = append(processes, r.current)
	}
	stall := func(i int, nodes []*fakenode.Node, processes []*process) {
		injectors.Go(func() { cl.keepStalling(cl.rand(slowStream+uint64(i)), nodes, processes) })
	}
	switch r, way := cl.rand(slowStream), cl.slow.delay/2; cl.slow.kind {
	case longTrips, unevenTrips:
		shortest := way - cl.maxDelay
		if cl.slow.kind == unevenTrips {
			shortest = 0
		}
		for _, n := range cl.nodes {
			n.Faults().DelayRequests(fakenode.Jitter(r.Uint64(), shortest, way))
			n.Faults().DelayReplies(fakenode.Jitter(r.Uint64(), shortest, way))
		}
	case stalledNodes:
		for i := range cl.nodes {
			stall(i, cl.nodes[i:i+1], nil)
		}
	case stalledReplicas:
		for i := range processes {
			stall(i, nil, processes[i:i+1])
		}
	case stalledHost:
		stall(0, cl.nodes, processes)
	}
}

// keepStalling stalls nodes and processes together, again and again. The checker does not learn of
// the stalls, so they excuse nothing.
func (cl *cluster) keepStalling(r *rand.Rand, nodes []*fakenode.Node, processes []*process) {
	for !cl.isOver() {
		d := between(r, cl.slow.delay/2, cl.slow.delay)
		for _, p := range processes {
			p.frozenUntil.Store(time.Now().Add(d).UnixNano())
		}
		for _, n := range nodes {
			n.Pause()
		}
		time.Sleep(d)
		for _, n := range nodes {
			n.Resume()
		}
		time.Sleep(between(r, runsFor/2, 3*runsFor/2))
	}
}

// openSlowTicks returns the ticks up to a time that have not run to their end, and of which no
// Observer has learned that they were skipped or missed.
func (c *checker) openSlowTicks(to time.Time) (open []tickID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, j := range c.jobs() {
		for _, at := range j.due(c.from, to) {
			id := tickID{j.name, at.UnixMilli()}
			if h := c.logOf(id); !h.completed() && !h.overlapped && len(h.reports) == 0 {
				open = append(open, id)
			}
		}
	}
	return open
}

// checkSlowTicks checks the progress of the ticks up to a time. onRunStart has already checked that
// no tick runs twice.
func (c *checker) checkSlowTicks(to time.Time) {
	open := c.openSlowTicks(to)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range open {
		c.counts.unreported.Add(1)
		c.Errorf("%v neither ran nor was reported: %v", id, c.logOf(id))
	}
	for _, j := range c.jobs() {
		for _, at := range j.due(c.from, to) {
			id := tickID{j.name, at.UnixMilli()}
			h := c.logOf(id)
			c.counts.due.Add(1)
			c.counts.ran.Add(int64(len(h.runs)))
			c.counts.reported.Add(int64(len(h.reports)))
			switch {
			case len(h.runs)+len(h.reports) > 1:
				c.Errorf("%v was reported twice, or despite a run: %v", id, h)
			case h.completed():
			case j.every == time.Minute || len(h.runs) > 0:
				c.Errorf("%v did not run to its end: %v", id, h)
			default:
				c.counts.missed.Add(1)
				c.counts.reason("a tick of a second did not run: " + c.slow.kind)
			}
		}
	}
}
