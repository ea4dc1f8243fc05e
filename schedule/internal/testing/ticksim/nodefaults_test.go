package ticksim

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// A nodeFaultInjector makes nodes fail, at most a minority at a time except in powerCut.
type nodeFaultInjector struct {
	*cluster
	mu   sync.Mutex // guards rand
	rand *rand.Rand
}

// awaitVoting waits until a restarted node votes again. The node's quarantine starts when a client
// first contacts it. If no client noticed the restart, that may not be before the next tick.
func (inj *nodeFaultInjector) awaitVoting(n *fakenode.Node) {
	for {
		node := n.Hash("ql:node")
		from, err := strconv.ParseInt(node["from"], 10, 64)
		if err == nil && node["id"] == n.ReplicationID() && n.Now().UnixMicro() >= from {
			break
		}
		select {
		case <-time.After(time.Second):
		case <-inj.over:
			return
		}
	}
	time.Sleep(time.Second)
}

func newNodeFaultInjector(cl *cluster) *nodeFaultInjector {
	return &nodeFaultInjector{cluster: cl, rand: cl.scenario.rand(nodeFaultStream)}
}

func (inj *nodeFaultInjector) run() {
	for {
		select {
		case <-time.After(inj.faultInterval(between(inj.rand, 2*time.Minute, 20*time.Minute))):
		case <-inj.over:
			return
		}
		if inj.sourced && inj.rand.IntN(4) == 0 {
			inj.powerCut()
			continue
		}
		if inj.changing && inj.rand.IntN(2) == 0 {
			inj.restartAll()
			continue
		}
		first := inj.rand.IntN(len(inj.nodes))
		many := 1
		if len(inj.nodes) > 3 && inj.rand.IntN(2) == 0 {
			many = 2
		}
		var all sync.WaitGroup
		for i := range many {
			all.Go(func() { inj.fail((first + i) % len(inj.nodes)) })
		}
		all.Wait()
	}
}

// restartAll is a rolling restart of nodes without persistence.
func (inj *nodeFaultInjector) restartAll() {
	inj.event("rolling restarts of empty nodes")
	for _, i := range inj.rand.Perm(len(inj.nodes)) {
		if !inj.isOver() {
			inj.failAs(i, restartsEmpty, between(inj.rand, time.Second, 5*time.Second))
		}
	}
}

// powerCut restarts all nodes at once, with their data. Meanwhile the table gets a reminder that is
// due immediately.
func (inj *nodeFaultInjector) powerCut() {
	inj.event("power cuts")
	inj.table.powerCut.Store(true)
	defer inj.table.powerCut.Store(false)
	var all sync.WaitGroup
	for i := range inj.nodes {
		all.Go(func() { inj.failAs(i, restartsWithData, 30*time.Second) })
	}
	time.Sleep(5 * time.Second)
	inj.table.put(row{jobConfig: jobConfig{name: outageRow, settings: randomSettings(inj.rand)},
		times: times{once: time.Now().Truncate(time.Second).UTC()}}, "during a power cut")
	all.Wait()
}

// The kinds of node faults.
const (
	partitioned = iota // the node keeps its data
	frozen             // the node executes the queued commands when it resumes
	restartsWithData
	restartsEmpty
	numNodeFaultKinds
)

var nodeFaultNames = [...]string{"partitioned", "frozen", "restarts with data", "restarts empty"}

// fail makes one node fail in a random way.
func (inj *nodeFaultInjector) fail(i int) {
	inj.mu.Lock()
	kind := inj.rand.IntN(numNodeFaultKinds)
	down := between(inj.rand, time.Second, 3*time.Minute)
	inj.mu.Unlock()
	inj.failAs(i, kind, down)
}

// failAs makes one node fail, and waits until it votes again.
func (inj *nodeFaultInjector) failAs(i, kind int, down time.Duration) {
	n := inj.nodes[i]
	inj.counts.nodesFailed.Add(1)
	done := inj.checker.startNodeFault(i, kind)
	inj.trace.Printf(n.Name(), "fault: %s for %v", nodeFaultNames[kind], down)
	switch kind {
	case partitioned:
		n.Faults().Partition(true)
		time.Sleep(down)
		n.Faults().Partition(false)
		time.Sleep(time.Second)
	case frozen:
		n.Pause()
		time.Sleep(down)
		n.Resume()
		time.Sleep(time.Second)
	case restartsWithData:
		n.Faults().Down(true)
		time.Sleep(down)
		n.Restart()
		n.Faults().Down(false)
		inj.awaitVoting(n)
	case restartsEmpty:
		inj.counts.nodesLostData.Add(1)
		n.Faults().Down(true)
		time.Sleep(down)
		inj.trace.Records(n)
		n.RestartEmpty()
		inj.checker.onDataLoss()
		n.Faults().Down(false)
		select {
		case inj.emptied <- struct{}{}:
		default:
		}
		inj.awaitVoting(n)
	}
	done()
}

// during reports whether any of the faults overlaps the period from..to.
func during(all []fault, from, to time.Time) bool {
	return slices.ContainsFunc(all, func(s fault) bool {
		return s.from.Before(to) && (s.to.IsZero() || s.to.After(from))
	})
}

// pickOutages returns the periods in which no replica reaches any node, one in every six hours.
// Only outages leave ticks unclaimed, and some leave more ticks than catch-up allows.
func (sc *scenario) pickOutages() (all []fault) {
	r := rand.New(rand.NewPCG(sc.seed, uint64(sc.start.Unix())))
	lastOutage := 75 * time.Minute
	if sc.runsAgain { // the scenario is shorter than that
		lastOutage = sc.length / 2
	}
	for into := time.Duration(0); into < sc.length && !sc.faultFree; into += 6 * time.Hour {
		from := sc.start.Add(into + between(r, time.Minute, lastOutage))
		all = append(all, fault{from: from, to: from.Add(between(r, 40*time.Second, 5*time.Minute))})
	}
	return all
}

// reconnectTime is how long after an outage a replica may still consider the nodes down.
const reconnectTime = 10 * time.Second

// inOutage reports whether an outage, or the reconnection after it, overlaps the period from..to.
func (cl *cluster) inOutage(from, to time.Time) bool {
	return during(cl.outages, from.Add(-reconnectTime), to)
}
