package ticksim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/schedule"
)

// An excuseScene makes the product need an excuse that is too rare for a recorded share.
type excuseScene struct {
	scenario // the jobs, the checks, and the period whose ticks are checked
	play     func(*scene)
}

// The settings of the jobs in excuseScenes, besides atMostOnce.
var (
	catchingUp  = settings{attempts: 1, history: 20, catchUp: 1}
	waitingTurn = settings{attempts: 1, history: 20, overlap: schedule.OverlapWait}
	overlapping = settings{attempts: 1, history: 20, overlap: schedule.OverlapAllow}
)

var excuseScenes = map[*excuse]excuseScene{
	pauseUnrecorded:     {operated(time.Minute, time.Second, atMostOnce), crashInCommitOfPause},
	metRequest:          {operated(time.Minute, 55*time.Second, catchingUp), triggerBeforeOutage},
	cancelLate:          {operated(time.Minute, 55*time.Second, overlapping), breakPollAfterCancel},
	cancelMissed:        {operated(time.Minute, 55*time.Second, overlapping), loseRecordOfFastClock},
	cancelHitLaterRun:   {operated(time.Minute, 20*time.Second, atMostOnce), delayCancel},
	rerunOmitted:        {operated(5*time.Minute, time.Second, atMostOnce), overwriteRerun},
	rerunOfSuccess:      {operated(5*time.Minute, time.Second, atMostOnce), loseResultOfRerun},
	requestCutOff:       {operated(time.Minute, time.Second, atMostOnce), loseReplyToRequest},
	restartWhileWaiting: {withLongRuns(), restartDuringWait},
	lateAfterNextRun:    {withLongRuns(), inflateTokenAfterOutage},
	waitedForStrayLock:  {withTable(), crashWithRunLock},
	spreadCameBack:      {withTable(), restoreSpread},
	outlastedLock:       {onLocker(90*time.Second, 55*time.Second), triggerWhileCutOff},
	reportedByBoth:      {onLocker(5*time.Minute, 4*time.Minute), shutDownAfterReport},
}

// operated returns a scenario of TestOperator with one job. The tick after the start is checked.
func operated(every, takes time.Duration, s settings) scenario {
	return scenario{operated: true, length: every, scripted: sceneJob(every, takes, s)}
}

// withLongRuns returns a scenario of TestWaiting whose runs outlast their interval.
func withLongRuns() scenario {
	return scenario{waiting: true, length: 5 * time.Minute,
		scripted: sceneJob(5*time.Minute, 400*time.Second, waitingTurn)}
}

// withTable returns a scenario of TestTable. The ticks of its first four minutes are checked.
func withTable() scenario {
	return scenario{changing: true, sourced: true, length: 4*time.Minute + coolDown}
}

// onLocker returns a scenario of TestNewSchedulerOperator.
func onLocker(every, takes time.Duration) scenario {
	sc := operated(every, takes, atMostOnce)
	sc.onLocker = true
	return sc
}

// Each scene must pass all checks of its scenario, and only with its excuse. If the product no
// longer needs an excuse, delete the excuse and its scene.
func TestEachRareExcuseIsNeeded(t *testing.T) {
	t.Parallel()
	for why, c := range excuseScenes {
		t.Run(why.what, func(t *testing.T) {
			t.Parallel()
			var got counts
			failure := seeded.Simulate(t, 1, func(trace *seeded.Trace) []string {
				s := newScene(c.scenario, &got, trace)
				c.play(s)
				s.sleepUntil(s.length + coolDown + 10*time.Second)
				s.stop()
				violations := s.check()
				if got.excuses[why.what] == 0 {
					return append(violations, fmt.Sprintf("got the excuses %v, want this one", got.excuses))
				}
				return violations
			})
			if failure != nil {
				t.Error(strings.Join(failure, "\n"))
			}
		})
	}
}

// act calls an operation other than Rerun on the scene's job.
func (s *scene) act(op operation) { s.call(op, "job", time.Time{}) }

// One node records a tick as paused, and its replica crashes. The next replica cannot decide the
// tick while a node is cut off. By then, another pause has replaced the first.
func crashInCommitOfPause(s *scene) {
	p := s.startProcess(0)
	s.sleepUntil(50 * time.Second)
	s.act(opPause)
	heal := s.partition(2)
	accept := s.refuse(1, "commit")
	s.afterNext("commit", func(fakenode.Executed) { p.crash("crashed") })
	s.sleepUntil(61 * time.Second)
	accept()
	s.startProcess(0)
	s.sleepUntil(100 * time.Second)
	s.act(opResume)
	s.act(opPause)
	s.act(opResume)
	heal()
}

// A tick is left for a catch-up run. An outage then costs more ticks than the job catches up.
func triggerBeforeOutage(s *scene) {
	s.planOutage(100*time.Second, 160*time.Second)
	s.startProcess(0)
	s.sleepUntil(57 * time.Second)
	s.act(opTrigger)
}

// A replica receives no published messages. Its first poll after Cancel meets the circuit breakers
// that a lost commit has opened for a few milliseconds.
func breakPollAfterCancel(s *scene) {
	p := s.startProcess(0)
	p.polls.Store(true)
	for _, link := range p.links[1:] {
		link.Faults().LosePublished(fakenode.Always)
	}
	s.sleepUntil(40*time.Second + 4*time.Millisecond)
	s.act(opResume) // the replica syncs once, and from then on polls just after each tick
	time.Sleep(time.Second)
	p.links[0].Faults().LosePublished(fakenode.Always)
	s.act(opTrigger)
	s.sleepUntil(55 * time.Second)
	s.act(opCancel)
	s.failNextCommit(commitFault{cut: true, commitOnly: true})
}

// Two nodes record a run without a run lock. One restarts empty, and the other does not get the
// operator's messages.
func loseRecordOfFastClock(s *scene) {
	s.startProcess(maxSkew)
	s.sleepUntil(59 * time.Second)
	accept := s.refuse(2, "claim")
	s.sleepUntil(61 * time.Second)
	accept()
	s.background.Go(func() { s.restartEmpty(0) })
	time.Sleep(time.Second)
	s.nodes[1].Faults().LoseRequests(fakenode.Always)
	s.act(opCancel)
	s.nodes[1].Faults().LoseRequests(nil)
}

// After an empty restart, Cancel covers the next tokens of a slow clock. Its write arrives late.
func delayCancel(s *scene) {
	s.startProcess(-maxSkew)
	s.sleepUntil(25 * time.Second)
	s.background.Go(func() { s.restartEmpty(0) })
	time.Sleep(time.Millisecond)
	s.afterNext("ticks", func(fakenode.Executed) { s.delayRequestsBriefly(10 * time.Second) })
	s.act(opCancel)
	s.act(opTrigger)
}

// skipFirstTick starts a replica, and pauses the job for the tick at the scene's start.
func (s *scene) skipFirstTick() *process {
	p := s.startProcess(0)
	s.sleepUntil(-5 * time.Second)
	s.act(opPause)
	s.sleepUntil(5 * time.Second)
	s.act(opResume)
	time.Sleep(time.Second)
	return p
}

// Two nodes store a rerun, but one reply is lost. The replica's second commit replaces that record
// on one node, and the replica crashes.
func overwriteRerun(s *scene) {
	p := s.skipFirstTick()
	accept := s.refuse(2, "claim")
	s.afterNext("commit", func(fakenode.Executed) {
		p.links[1].Faults().BreakReplies(func(int) int { return 0 })
		time.AfterFunc(5*time.Millisecond, func() { // before the replica reconnects
			p.links[1].Faults().BreakReplies(nil)
			s.refuse(1, "commit")
			s.afterNext("commit", func(fakenode.Executed) {
				time.AfterFunc(2*s.maxDelay, func() { p.crash("crashed") })
			})
		})
	})
	s.call(opRerun, "job", s.start)
	s.sleepUntil(40 * time.Second)
	s.readHistory(s.scripted[0])
	accept()
	s.nodes[1].Refuse("")
	s.startProcess(0)
}

// Both nodes that know of a successful rerun restart empty. The third still shows the old status.
func loseResultOfRerun(s *scene) {
	s.skipFirstTick()
	heal := s.partition(2)
	s.call(opRerun, "job", s.start)
	time.Sleep(time.Minute)
	heal()
	s.restartEmpty(0)
	s.restartEmpty(1)
	s.call(opRerun, "job", s.start)
}

// The operator sees the commit of a request on two nodes, but one of them fails before its reply
// reaches the replica. The replica starts the run with another token.
func loseReplyToRequest(s *scene) {
	p := s.startProcess(0)
	s.sleepUntil(10 * time.Second)
	accept := s.refuse(2, "claim")
	s.afterNext("commit", func(fakenode.Executed) {
		p.links[1].Faults().LoseReplies(fakenode.Always)
	})
	s.act(opTrigger)
	accept()
	heal := s.partition(1)
	p.links[1].Faults().LoseReplies(nil)
	time.Sleep(time.Second)
	heal()
}

// Two nodes restart empty, one after the other, while a tick waits for a run.
func restartDuringWait(s *scene) {
	s.startProcess(0)
	s.sleepUntil(5*time.Minute + 5*time.Second)
	s.restartEmpty(0)
	s.restartEmpty(1)
}

// A replica loses its run in an outage that ends just before the next tick. A replica with a fast
// clock claims that tick and crashes, so the first replica gets a token that is ahead of its clock.
func inflateTokenAfterOutage(s *scene) {
	s.planOutage(30*time.Second, 5*time.Minute-3*time.Second)
	p := s.startProcess(0)
	s.sleepUntil(5*time.Minute - 2*time.Second)
	s.startProcess(maxSkew)
	s.sleepUntil(5*time.Minute - time.Second/2)
	p.freeze(time.Second)
	s.crashAfterNext("claim")
	s.sleepUntil(13 * time.Minute)
}

// putRow stores a version of a row whose runs all take the same time.
func (s *scene) putRow(name string, when times, takes time.Duration, options settings) {
	r := s.table.put(row{name: name, settings: options, times: when}, "scene")
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	r.durations = []time.Duration{takes}
}

// Under OverlapWait, the run lock comes before the commit. A replica crashes between the two.
func crashWithRunLock(s *scene) {
	s.sleepUntil(time.Second)
	s.putRow("often", times{interval: 3 * time.Minute}, time.Second, waitingTurn)
	s.startProcess(0)
	s.startProcess(0)
	s.sleepUntil(3*time.Minute - time.Second)
	s.crashAfterNext("acquire")
}

// A row loses its spread, which moves a tick into the past. That tick waits for the only slot, and
// the replica crashes. The spread comes back after the tick's former time.
func restoreSpread(s *scene) {
	const every = 4 * time.Minute
	spread := times{interval: every, spread: 30 * time.Second} // the offset of "often" is 29 s
	s.table.slots = 1
	s.sleepUntil(time.Second)
	s.putRow("often", spread, time.Second, atMostOnce)
	s.putRow("seldom", times{interval: every}, 55*time.Second, atMostOnce)
	p := s.startProcess(0)
	s.sleepUntil(every + 10*time.Second)
	s.putRow("often", times{interval: every}, time.Second, atMostOnce)
	s.sleepUntil(every + 25*time.Second)
	p.crash("crashed")
	s.sleepUntil(every + time.Minute)
	s.putRow("often", spread, time.Second, atMostOnce)
	s.startProcess(0)
	s.sleepUntil(2*every + reportWithin + time.Minute) // with slots, Grace lasts for an interval
}

// A task goes on while its replica is cut off for longer than its lock lasts. Another replica then
// starts a manual run.
func triggerWhileCutOff(s *scene) {
	p := s.startProcess(0)
	s.sleepUntil(10 * time.Second)
	p.disconnect("cut off", 20*time.Second)
	s.startProcess(0)
	s.sleepUntil(25 * time.Second)
	s.act(opTrigger)
}

// Another replica reports a run whose replica is cut off. The task goes on until a deploy
// interrupts it, and its own replica then reports it too.
func shutDownAfterReport(s *scene) {
	p := s.startProcess(0)
	s.sleepUntil(5*time.Minute + 10*time.Second)
	p.disconnect("cut off", 70*time.Second)
	s.startProcess(0)
	s.sleepUntil(7 * time.Minute)
	p.redeploy()
}
