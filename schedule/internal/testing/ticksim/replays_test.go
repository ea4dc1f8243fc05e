package ticksim

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
)

const (
	replayStream = 9000

	// maxCopyDelay lets a copy arrive after its tick has left the history.
	maxCopyDelay = 4 * time.Minute
)

// TestReplays adds late copies of requests, and restarts from older snapshots, to the faults of
// TestTicks. Each seed runs on a Scheduler and on Locker.NewScheduler, odd seeds on one node. No job
// asks for repeats, so no tick may start twice.
func TestReplays(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 2)
	var scenarios []*scenario
	for seed := first; seed < first+seeds; seed++ {
		onLocker := newReplayScenario(seed)
		onLocker.onLocker = true
		scenarios = append(scenarios, newReplayScenario(seed), onLocker)
	}
	got := simulateEach(t, scenarios)
	t.Log(got)
	if ran, due := got.ran.Load(), got.due.Load(); ran < due/4 {
		t.Errorf("%d of %d ticks ran: too few to prove anything", ran, due)
	}
}

func newReplayScenario(seed uint64) *scenario {
	sc := newScenario(seed, noonsBeforeClockChange[0])
	sc.replays = true
	sc.replicas = 3
	sc.length = long.Size(20*time.Minute, 8*time.Minute)
	if seed%2 == 1 {
		sc.nodes = 1
	}
	sc.scripted = config{
		newJobConfig("often", 10*time.Second, settings{attempts: 1, history: 8, catchUp: 2}),
		newJobConfig("patient", time.Minute, settings{attempts: 1, history: 8, grace: time.Minute}),
	}
	sc.scripted[0].durations = []time.Duration{0, time.Second}
	return sc
}

// replayThePast makes the nodes execute late copies of requests. It also restarts some or all of
// them from older snapshots. It returns when the faults are over, and the last copy has arrived.
func (cl *cluster) replayThePast() {
	r := cl.rand(replayStream)
	for !cl.isOver() {
		// A narrow range of delays often keeps a commit right behind its claim.
		delay := between(r, 0, pick(r, time.Second, 30*time.Second, maxCopyDelay))
		for _, n := range cl.nodes {
			n.Faults().Repeat(fakenode.Repeats(r.Uint64(), 0.3, delay, delay+cl.maxDelay))
		}
		time.Sleep(between(r, 30*time.Second, 2*time.Minute))
		snapshots := map[*fakenode.Node]*fakenode.Snapshot{}
		for _, i := range r.Perm(len(cl.nodes))[:1+r.IntN(len(cl.nodes))] {
			snapshots[cl.nodes[i]] = cl.nodes[i].Snapshot()
		}
		time.Sleep(between(r, 0, time.Minute))
		for n, snapshot := range snapshots {
			cl.trace.Printf(n.Name(), "fault: restarts from its snapshot")
			n.RestartFromSnapshot(snapshot)
		}
	}
	for _, n := range cl.nodes {
		n.Faults().Repeat(nil)
	}
	time.Sleep(maxCopyDelay + time.Second)
}

// checkSingleStarts returns a violation for each tick that has started twice. The checker's other
// rules take each command on a node for a new one, so they do not apply beside late copies.
func (c *checker) checkSingleStarts() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.errs = nil
	for _, j := range c.jobs() {
		for _, at := range j.due(c.from, time.Now()) {
			id := tickID{j.name, at.UnixMilli()}
			h := c.logOf(id)
			c.counts.due.Add(1)
			c.counts.ran.Add(int64(len(h.runs)))
			if len(h.runs) > 1 {
				c.Errorf("%v started twice: %v", id, h)
			}
		}
	}
	return c.errs
}
