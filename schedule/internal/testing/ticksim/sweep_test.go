package ticksim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

// TestOneNodeFails makes one node fail at each step of a tick. That tick and those around it must
// each run once. The test takes no seed, and accepts no excuse.
//
// A second can be too short to repeat a claim and its commit on distant nodes. For a job of each
// second, the test therefore only counts the ticks that are lost there.
func TestOneNodeFails(t *testing.T) {
	t.Parallel()
	for _, s := range long.Size(allSweeps(), quickSweeps()) {
		name := fmt.Sprintf("%s,%v,%s,%d replicas", s.network.name, s.every, s.use, s.replicas)
		t.Run(name, s.run)
	}
}

// A sweptNetwork has nodes at fixed distances, and names the one that fails.
type sweptNetwork struct {
	name    string
	tripsMs []int // the round trip of each node, in ascending order
	victim  int   // a node of the nearest majority, because a tick waits for no other
}

var (
	oneZone  = sweptNetwork{"one zone", []int{2, 2, 2}, 1}
	zones    = sweptNetwork{"zones", []int{1, 2, 3}, 1}
	regions  = sweptNetwork{"regions", []int{2, 30, 70}, 1}
	ownFails = sweptNetwork{"own region fails", []int{2, 30, 70}, 0}
	five     = sweptNetwork{"five nodes", []int{2, 2, 30, 70, 70}, 2}
	far      = sweptNetwork{"far", []int{200, 200, 300}, 1}
)

func (n sweptNetwork) trips() (trips []time.Duration) {
	for _, trip := range n.tripsMs {
		trips = append(trips, time.Duration(trip)*time.Millisecond)
	}
	return trips
}

// round returns the round trip of the nearest majority.
func (n sweptNetwork) round() time.Duration { return n.trips()[len(n.tripsMs)/2] }

// steps returns a moment within each step of a tick, from its scheduled time: before the tick, in
// the run, and while each request to the victim and each of its replies is on the way.
func (n sweptNetwork) steps() []time.Duration {
	round, trip := n.round(), n.trips()[n.victim]
	claim, commit, runLock, run := 0*round, round, 2*round, 3*round
	result := run + mixedRunTime
	steps := []time.Duration{-round, run + mixedRunTime/2}
	for _, sent := range []time.Duration{claim, commit, runLock, result} {
		steps = append(steps, sent+trip/4, sent+3*trip/4)
	}
	return steps
}

// A sweep is a service with one job, which meets each fault at each step.
type sweep struct {
	network  sweptNetwork
	every    time.Duration
	use      use
	replicas int
}

var sweptUses = []use{useNewScheduler, useScheduler, useConcurrency, useElector}

func quickSweeps() (sweeps []sweep) {
	for _, use := range sweptUses {
		sweeps = append(sweeps, sweep{regions, 10 * time.Second, use, 2})
	}
	return sweeps
}

func allSweeps() (sweeps []sweep) {
	add := func(every time.Duration, replicas int, networks ...sweptNetwork) {
		for _, network := range networks {
			for _, use := range sweptUses {
				sweeps = append(sweeps, sweep{network, every, use, replicas})
			}
		}
	}
	for _, replicas := range []int{1, 3} {
		add(time.Second, replicas, oneZone, zones, regions, ownFails, five)
		add(10*time.Second, replicas, oneZone, zones, regions, ownFails, five, far)
	}
	// These scenes cost the most, so they leave out some networks.
	add(time.Second, 10, zones, regions)
	add(10*time.Second, 10, regions, far)
	add(time.Minute, 3, regions)
	// A claim can give up its slot after a second, which leaves this job little time.
	add(2*time.Second, 3, regions, five)
	return sweeps
}

func (s sweep) run(t *testing.T) {
	t.Parallel()
	faults := []seeded.Fault{seeded.Down, seeded.CutOff, seeded.LosesReplies, seeded.Restarts}
	scenes, lost := 0, 0
	for _, fault := range faults {
		for _, onset := range s.network.steps() {
			scenes++
			lost += s.play(t, fault, onset)
		}
	}
	t.Logf("%s: scenes=%d lost ticks=%d", t.Name(), scenes, lost)
}

// play checks one scene, and returns how many of its ticks have not run.
func (s sweep) play(t *testing.T, fault seeded.Fault, onset time.Duration) int {
	sc := &scenario{start: noonsBeforeClockChange[0], mix: &mix{Use: s.use, Jobs: 1, Every: s.every,
		Replicas: s.replicas, Trips: s.network.trips(),
		Fault: fault, Minority: []int{s.network.victim}, Onset: onset}}
	var lost []tickID
	violations := seeded.Simulate(t, sc.seed, func(trace *seeded.Trace) []string {
		time.Sleep(time.Until(sc.start.Add(-2 * warmUp)))
		cl := &cluster{scenario: sc, trace: trace, over: make(chan struct{})}
		c := cl.playMix()
		c.checkAtMostOnce()
		lost = c.notRun()
		if len(lost) > 0 && !s.isTooQuick() {
			c.Errorf("%v did not run: %v", lost, c.answers[lost[0]])
		}
		return c.errs
	})
	if violations != nil {
		t.Errorf("%s: %s", sc.describe(), strings.Join(violations, "\n"))
	}
	return len(lost)
}

// isTooQuick reports whether the job is due each second on distant nodes.
func (s sweep) isTooQuick() bool {
	return s.every == time.Second && s.network.round() > zones.round()
}
