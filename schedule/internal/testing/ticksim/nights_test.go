package ticksim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// TestNights follows jobs that must not be skipped through outages, restarts of the nodes, crashes,
// deploys and calls of RunAgain. Every fourth seed uses a Scheduler. It takes QUORUMLOCK_SEED and
// QUORUMLOCK_SEEDS.
func TestNights(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 12)
	var scenarios []*scenario
	for seed := first; seed < first+seeds; seed++ {
		sc := newScenario(seed, noonsBeforeClockChange[0])
		r := sc.rand(nightStream + 1)
		sc.nodes, sc.replicas = pick(r, 1, 3, 3, 5), pick(r, 1, 2, 2, 3)
		sc.nights = 2
		sc.length = 0
		sc.onLocker = seed%4 != 0
		sc.faultFree = true
		sc.scripted = nightJobs(sc.onLocker)
		scenarios = append(scenarios, sc)
	}
	got := simulateEach(t, scenarios)
	t.Log(got)
	if seeds >= 12 {
		wantReasons(t, got, ranASuccessAgain, refusedARepeatedCall, exportJob+isCaughtUp,
			repeatingJob+isCaughtUp, exportJob+isLostInARestart)
	}
}

const (
	nightStream = 10_000

	// exportJob is not idempotent, unlike repeatingJob.
	exportJob = "export"
	// nightInterval leaves room for an outage that ends between catchUpWithin and the next tick.
	nightInterval = catchUpWithin + 2*time.Minute
	nightRunTime  = 20 * time.Second
)

// nightJobs returns jobs that catch up their newest missed tick, and are due together.
func nightJobs(onLocker bool) config {
	jobs := config{newJobConfig(exportJob, nightInterval, atMostOnce.withCatchUpMissed())}
	if onLocker {
		jobs = append(jobs, newJobConfig(repeatingJob, nightInterval, repeating.withCatchUpMissed()))
	}
	for i := range jobs {
		jobs[i].durations = []time.Duration{nightRunTime}
	}
	return jobs
}

// A nightSim plays one night after another. A night is a tick and the faults around it.
type nightSim struct {
	*restartSim
	operator *operator
	promises []promise
}

// A promise says whether a tick must start, or must not.
type promise struct {
	tick   tickID
	starts bool
	what   string
}

// What a night can promise for a tick.
const (
	runsOnTime       = ": runs without an outage"
	isCaughtUp       = ": the newest missed tick is caught up"
	isTooOld         = ": a tick that is too old does not run"
	isNotTheNewest   = ": an older missed tick does not run"
	isLostInARestart = ": a missed tick does not run after most nodes have restarted"
)

func (s *nightSim) mustStart(job string, at time.Time, what string) {
	s.promises = append(s.promises, promise{tickID{job, at.UnixMilli()}, true, job + what})
}

func (s *nightSim) mustNotStart(job string, at time.Time, what string) {
	s.promises = append(s.promises, promise{tickID{job, at.UnixMilli()}, false, job + what})
}

// runNights simulates the scenario's nights, and returns all violations.
func (cl *cluster) runNights() []string {
	r := cl.rand(nightStream)
	s := &nightSim{restartSim: &restartSim{cl, r, newNodeFaultInjector(cl)},
		operator: &operator{cl, cl.rand(operatorStream)}}
	close(cl.over) // as in runRestarts
	for i := range cl.replicas {
		cl.members = append(cl.members, newReplica(cl, i, cl.jobs()))
	}
	for at, left := cl.start, cl.nights; left > 0; left-- {
		s.playNight(at)
		at = time.Now().Add(reportWithin).Truncate(nightInterval).Add(nightInterval)
	}
	time.Sleep(reportWithin)
	for _, r := range cl.members {
		r.current.redeploy()
	}
	cl.background.Wait()
	cl.trace.Records(cl.nodes...)
	return s.check()
}

// check returns all violations. As in TestReplays, the checker's other rules do not apply: they
// assume that no minority of the nodes returns with old data. RepeatUnfinished trusts such nodes,
// and can then use an attempt's number twice.
func (s *nightSim) check() []string {
	c := s.checker
	c.mu.Lock()
	defer c.mu.Unlock()
	c.errs = nil
	for _, j := range s.jobs() {
		s.checkRuns(j)
		c.checkRunsWereRequested(j.name)
		for _, a := range c.actions[j.name] {
			s.checkRanAgain(a)
		}
	}
	for _, p := range s.promises {
		s.counts.reason(p.what)
		s.counts.due.Add(1)
		if started := len(c.logOf(p.tick).runs) > 0; started != p.starts {
			c.Errorf("%v: started: %v, want %s: %v", p.tick, started, p.what, c.logOf(p.tick))
		}
	}
	return c.errs
}

// checkRuns checks that each run has the time of a tick, and that only a request or RepeatUnfinished
// starts a tick again.
func (s *nightSim) checkRuns(j jobConfig) {
	c := s.checker
	started := map[tickID]bool{}
	for _, r := range c.runs[j.name] {
		s.counts.ran.Add(1)
		id := idOf(r.Tick)
		switch {
		case !j.isDue(r.At):
			c.Errorf("%v ran, but was never due: %v", id, r)
		case started[id] && !r.Rerun && j.attempts == 1:
			c.Errorf("%v started twice: %v", id, c.logOf(id))
		case r.Attempt == 1 && !r.Rerun && !r.Missed && r.began.Sub(r.At) > grace+claimTime:
			c.Errorf("%v was caught up without Tick.Missed: %v", id, r)
		}
		started[id] = true
	}
}

// checkRanAgain checks the run of a call of RunAgain that has succeeded.
func (s *nightSim) checkRanAgain(a *action) {
	isItsRun := func(r *attempt) bool {
		return r.Token == a.tick.Token && r.Rerun && r.At.Equal(a.seen.At) &&
			r.Key() == a.seen.Key() && r.Token > a.seen.Token
	}
	if a.outcome == succeeded && !slices.ContainsFunc(s.checker.runs[a.job], isItsRun) {
		s.checker.Errorf("%s has no run for %+v after %v", a.job, a.seen, a)
	}
}

// why returns what the history shows of a tick.
func (s *nightSim) why(job string, at time.Time) (schedule.TickRecord, error) {
	client := s.newReader()
	defer client.Close()
	return schedule.Why(context.Background(), client, job, at)
}
