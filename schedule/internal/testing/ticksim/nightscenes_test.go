package ticksim

import (
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// settleTime is enough for restarted nodes to vote, and for a crashed run's lock to expire.
const settleTime = 40 * time.Second

// playNight causes an outage at a tick, a fault after its start, and calls of RunAgain. Each can be
// absent.
func (s *nightSim) playNight(at time.Time) {
	time.Sleep(time.Until(at.Add(-maxSkew - between(s.rand, time.Second, 30*time.Second))))
	before := s.snapshots()
	if s.rand.IntN(4) > 0 {
		at = s.playOutage(at, before)
	} else {
		for _, j := range s.jobs() {
			s.mustStart(j.name, at, runsOnTime)
		}
	}
	s.awaitStarts(at)
	time.Sleep(between(s.rand, 0, pick(s.rand, time.Second, 2*nightRunTime)))
	s.disturb(before)
	time.Sleep(nightRunTime + settleTime)
	if s.rand.IntN(3) > 0 {
		s.playRunAgain(pick(s.rand, s.jobs()...), at)
	}
}

// playOutage keeps all replicas from running the tick within its Grace, and sometimes the next tick
// too. Nodes can restart meanwhile. It returns the newest missed tick.
func (s *nightSim) playOutage(at time.Time, before []*fakenode.Snapshot) time.Time {
	replicasStay := s.rand.IntN(2) == 0
	var end func()
	if replicasStay {
		end = s.cutNodes()
	} else {
		end = s.stopReplicas()
	}
	late := grace + 2*maxSkew + between(s.rand, 0, 2*time.Minute)
	switch s.rand.IntN(8) {
	case 0:
		late = catchUpWithin + 2*maxSkew + between(s.rand, 0, time.Minute)
	case 1:
		for _, j := range s.jobs() {
			s.mustNotStart(j.name, at, isNotTheNewest)
		}
		at = at.Add(nightInterval)
	}
	time.Sleep(time.Until(at.Add(between(s.rand, time.Second, late))))
	count, kind := pick(s.rand, 0, 0, s.majority()-1, s.mostNodes()), s.pickRestart()
	s.restart(count, kind, before)
	time.Sleep(time.Until(at.Add(late)))
	end()
	for _, j := range s.jobs() {
		switch {
		case late > catchUpWithin:
			s.mustNotStart(j.name, at, isTooOld)
		case count < s.majority():
			s.mustStart(j.name, at, isCaughtUp)
		case j.attempts == 1:
			s.mustNotStart(j.name, at, isLostInARestart)
		case replicasStay || kind == withData: // otherwise nothing may know of the tick
			s.mustStart(j.name, at, isCaughtUp+" after most nodes have restarted")
		}
	}
	return at
}

// cutNodes makes most nodes unreachable until end is called.
func (s *nightSim) cutNodes() (end func()) {
	s.event("outages of Redis")
	cut := s.rand.Perm(len(s.nodes))[:s.mostNodes()]
	for _, i := range cut {
		s.nodes[i].Faults().Partition(true)
	}
	return func() {
		s.trace.Printf("network", "the outage ends")
		for _, i := range cut {
			s.nodes[i].Faults().Partition(false)
		}
	}
}

// stopReplicas kills or shuts down each replica. end starts them again, a few seconds apart.
func (s *nightSim) stopReplicas() (end func()) {
	s.event("outages of all replicas")
	for _, r := range s.members {
		s.stop(r.current)
	}
	return func() {
		for i, r := range s.members {
			if i > 0 {
				time.Sleep(between(s.rand, 0, pick(s.rand, s.maxDelay, 3*time.Second)))
			}
			r.start()
		}
	}
}

// awaitStarts waits until each job has started a tick, or until that is overdue.
func (s *nightSim) awaitStarts(at time.Time) {
	isMissing := func(j jobConfig) bool {
		s.checker.mu.Lock()
		defer s.checker.mu.Unlock()
		return len(s.checker.logOf(tickID{j.name, at.UnixMilli()}).runs) == 0
	}
	end := time.Now().Add(reportWithin)
	for time.Now().Before(end) && slices.ContainsFunc(s.jobs(), isMissing) {
		time.Sleep(time.Second / 4)
	}
}

// disturb replaces all replicas, restarts nodes, or does both. It reports whether most nodes have
// lost data.
func (s *nightSim) disturb(before []*fakenode.Snapshot) (lostData bool) {
	count, kind := pick(s.rand, 0, s.majority()-1, s.mostNodes()), s.pickRestart()
	replaces := s.rand.IntN(2) == 0
	s.restart(count, kind, before)
	if replaces {
		s.event("all replicas are replaced")
		for _, r := range s.members {
			s.replace(r.current)
		}
	}
	return count >= s.majority() && kind != withData
}

// playRunAgain runs a tick again during faults. It repeats the call, unless most nodes have lost
// the record of the new run: as Rerun documents, the old result can then show again.
func (s *nightSim) playRunAgain(j jobConfig, at time.Time) {
	seen, err := s.why(j.name, at)
	if err != nil { // restarted nodes can have lost the tick
		return
	}
	var calls sync.WaitGroup
	for range pick(s.rand, 1, 1, 2) {
		o := &operator{s.cluster, s.scenario.rand(s.rand.Uint64())}
		calls.Go(func() { o.runAgain(seen) })
	}
	// Such snapshots often have the request, and not its run.
	time.Sleep(between(s.rand, 0, 8*s.maxDelay))
	before := s.snapshots()
	calls.Wait()
	time.Sleep(time.Second + between(s.rand, 0, pick(s.rand, time.Second, 2*nightRunTime)))
	if lostData := s.disturb(before); !lostData {
		time.Sleep(between(s.rand, 0, settleTime))
		s.operator.runAgain(seen)
	}
	time.Sleep(nightRunTime + settleTime)
}

// A restartKind says what data a node has after its restart.
type restartKind string

const (
	withData     restartKind = "with their data"
	withoutData  restartKind = "empty"
	fromSnapshot restartKind = "from an old snapshot"
)

func (s *nightSim) pickRestart() restartKind {
	return pick(s.rand, withData, withoutData, fromSnapshot)
}

// mostNodes returns the size of a majority, or the number of all nodes.
func (s *nightSim) mostNodes() int { return pick(s.rand, s.majority(), len(s.nodes)) }

// restart restarts some of the nodes at once.
func (s *nightSim) restart(count int, kind restartKind, before []*fakenode.Snapshot) {
	if count >= s.majority() {
		s.event("most nodes restart " + string(kind))
	} else if count > 0 {
		s.event("a minority of the nodes restart " + string(kind))
	}
	for _, i := range s.rand.Perm(len(s.nodes))[:count] {
		done := s.checker.startNodeFault(i, restartsWithData)
		s.trace.Printf(s.nodes[i].Name(), "fault: restarts")
		switch kind {
		case withData:
			s.nodes[i].Restart()
		case withoutData:
			s.nodes[i].RestartEmpty()
		case fromSnapshot:
			s.nodes[i].RestartFromSnapshot(before[i])
		}
		done()
	}
}
