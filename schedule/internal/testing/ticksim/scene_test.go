package ticksim

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A scene is a simulation on three nodes in which a test causes each fault and action.
type scene struct {
	*operator
	started []*process
}

// newScene starts the nodes of a scene, a minute before its start. sc has the jobs, and says which
// checks apply.
func newScene(sc scenario, got *counts, trace *seeded.Trace) *scene {
	sc.start = noonsBeforeClockChange[0]
	sc.nodes = 3
	sc.maxDelay = 100 * time.Microsecond
	cl := &cluster{scenario: &sc, counts: got, trace: trace, from: sc.start,
		over: make(chan struct{})}
	close(cl.over) // so that no commit and no message of the operator gets lost by chance
	cl.checker = newChecker(cl)
	s := &scene{operator: &operator{cl, sc.rand(operatorStream)}}
	s.sleepUntil(-warmUp + time.Second)
	cl.startNodes()
	for _, n := range cl.nodes { // so that each node grants a claim that is on time
		n.StepClock(time.Since(n.Now()))
	}
	if sc.sourced {
		cl.table = newTable(cl)
		cl.table.faults = nil
		cl.table.slots = 0
		cl.table.reload = 20 * time.Second
	}
	return s
}

// sceneJob returns one job with the name "job", whose runs all take the same time.
func sceneJob(every, takes time.Duration, s settings) config {
	j := newJobConfig("job", every, s)
	j.durations = []time.Duration{takes}
	return config{j}
}

// sleepUntil waits until d has passed since the scene's start.
func (s *scene) sleepUntil(d time.Duration) { time.Sleep(time.Until(s.start.Add(d))) }

// startProcess starts another replica, whose clock has the given offset.
func (s *scene) startProcess(offset time.Duration) *process {
	p := newReplica(s.cluster, len(s.started), s.firstConfig()).current
	p.stepClock(offset)
	s.started = append(s.started, p)
	return p
}

// stop shuts all processes down, and waits for them.
func (s *scene) stop() {
	for _, p := range s.started {
		p.redeploy()
	}
	s.background.Wait()
}

// afterNext calls do once, when any node has next executed a script. It replaces an earlier call.
func (s *scene) afterNext(name string, do func(fakenode.Executed)) {
	var once sync.Once
	for i, n := range s.nodes {
		n.OnExecuted(func(e fakenode.Executed) {
			s.checker.onExecuted(i, e)
			// A Trigger at 0.2 ms asks for a run at 1 ms. The nodes refuse a claim before that time,
			// and the replica claims again. A scene means the claim that can win.
			isEarly := e.Script == "claim" && strings.HasPrefix(e.Reply, string(rune(script.Early)))
			if e.Script == name && !isEarly {
				once.Do(func() { do(e) })
			}
		})
	}
}

// senderOf returns the owner token in a request for a lock, and its process.
func (s *scene) senderOf(e fakenode.Executed) (owner string, p *process) {
	isToken := func(arg string) bool { return strings.HasPrefix(arg, "ql1:") }
	owner = e.Args[slices.IndexFunc(e.Args, isToken)]
	s.checker.mu.Lock()
	defer s.checker.mu.Unlock()
	return owner, s.checker.processes[vote.Identity(owner)]
}

// failNextCommit gives the commit of the next claim a fault.
func (s *scene) failNextCommit(f commitFault) {
	s.afterNext("claim", func(e fakenode.Executed) {
		owner, p := s.senderOf(e)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.commitFaults[owner] = &f
	})
}

// crashAfterNext crashes the next process that asks for a lock with a script, once each node has
// granted the lock.
func (s *scene) crashAfterNext(script string) {
	s.afterNext(script, func(e fakenode.Executed) {
		_, p := s.senderOf(e)
		for _, link := range p.links {
			link.Faults().LoseReplies(fakenode.Always)
		}
		time.AfterFunc(2*s.maxDelay, func() { p.crash("crashed") })
	})
}

// refuse makes node i refuse a script until accept is called. In the random simulations, a node
// refuses a claim that comes after a rival's, and a faultyLink loses commits.
func (s *scene) refuse(i int, script string) (accept func()) {
	s.nodes[i].Refuse("ERR refused by the scene", script)
	return func() { s.nodes[i].Refuse("") }
}

// partition cuts node i off until heal is called.
func (s *scene) partition(i int) (heal func()) {
	done := s.checker.startNodeFault(i, partitioned)
	s.nodes[i].Faults().Partition(true)
	return func() {
		s.nodes[i].Faults().Partition(false)
		time.Sleep(time.Second)
		done()
	}
}

// restartEmpty restarts node i without its data, and waits until the node votes again.
func (s *scene) restartEmpty(i int) {
	done := s.checker.startNodeFault(i, restartsEmpty)
	s.nodes[i].RestartEmpty()
	s.checker.onDataLoss()
	time.Sleep(25 * time.Second)
	done()
}

// planOutage lets no replica reach any node between two times. Call it before startProcess.
func (s *scene) planOutage(from, to time.Duration) {
	s.outages = append(s.outages, fault{from: s.start.Add(from), to: s.start.Add(to)})
}

// delayRequestsBriefly delays the requests of the next few round trips by d.
func (s *scene) delayRequestsBriefly(d time.Duration) {
	for _, n := range s.nodes {
		n.Faults().DelayRequests(fakenode.Fixed(d))
		time.AfterFunc(10*s.maxDelay, func() { n.Faults().DelayRequests(nil) })
	}
}
