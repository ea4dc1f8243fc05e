package ticksim

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// TestWaiting checks OverlapWait under the faults of TestTicks, with runs that often outlast one or
// two intervals. Every third seed has an operator too. It takes the same environment variables as
// TestDeploys.
func TestWaiting(t *testing.T) {
	t.Parallel()
	long.Test(t)
	first, seeds := seedsOf(t, 3)
	var scenarios []*scenario
	for i := range seeds {
		sc := newDeployScenario(first+i, wholeDays())
		sc.changing, sc.waiting, sc.operated = false, true, sc.seed%3 == 0
		scenarios = append(scenarios, sc)
	}
	got := simulateAll(t, scenarios)
	if got.reasons[startedAtOnce] == 0 || got.excuses[replacedWhileWaiting.what] == 0 {
		t.Error("want waiting ticks that started at once, and others that were skipped")
	}
}

const startedAtOnce = "waited for a run, and started when it ended"

// withWaiting gives the frequent jobs OverlapWait and longer runs, if the scenario has that.
func (sc *scenario) withWaiting(jobs []jobConfig) []jobConfig {
	for i, every := range []time.Duration{time.Minute, sc.interval} {
		if sc.waiting {
			jobs[i].overlap = schedule.OverlapWait
			jobs[i].durations = []time.Duration{0, every / 10, every / 3, every,
				every * 4 / 3, every * 7 / 3}
		}
	}
	return jobs
}

// checkWaiting checks the ticks of all jobs with OverlapWait, after the simulation has ended. Other
// checks find ticks that run twice, overlap, start out of order or are never closed.
func (c *checker) checkWaiting() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, j := range c.firstConfig() {
		if j.overlap != schedule.OverlapWait {
			continue
		}
		l, due := c.timelineOf(j.name), j.due(c.from, c.start.Add(c.length))
		for i, at := range due[:len(due)-1] {
			id := tickID{j.name, at.UnixMilli()}
			tick := tickCheck{l, id, at, c.logOf(id)}
			tick.checkSkippedForNext(due[i+1])
			tick.checkStartedAfterRun(due[i+1])
		}
	}
}

// checkSkippedForNext checks that a tick is skipped only once the next tick is due.
func (c tickCheck) checkSkippedForNext(next time.Time) {
	for cm, at := range c.h.commitTimes {
		if cm.state == "skip" && at.Before(next.Add(-time.Second)) {
			c.failAround(c.id, at, "was skipped although it was the newest tick")
		}
	}
}

// checkStartedAfterRun checks a tick that was due during a healthy run. It is neither caught up nor
// reported as missed. If it is still the newest when the run ends, the run's replica starts it at
// once, or else any other replica within a bound.
func (c tickCheck) checkStartedAfterRun(next time.Time) {
	const atOnce, otherReplica = 3 * time.Second, redlock.DefaultTTL + 15*time.Second
	i := slices.IndexFunc(c.runs[c.id.job], func(r *attempt) bool {
		return r.began.Before(c.at) && r.ended.After(c.at.Add(time.Second)) &&
			r.by.faultDuring(r.began, c.at.Add(time.Second)) == ""
	})
	if i < 0 || c.h.hasState(statePause) || len(c.h.requests) > 0 {
		return
	}
	run := c.runs[c.id.job][i]
	if (len(c.h.runs) > 0 && c.h.runs[0].Missed) || slices.Contains(c.h.reports, "miss") {
		c.failAround(c.id, c.at, "was due during a run, but counted as missed")
	}
	// Attempts and catch-up runs go first, and a pause holds the tick back.
	waits := slices.DeleteFunc(c.obstaclesToLateRuns(),
		func(f fault) bool { return f.to.Equal(run.ended) })
	waits = append(waits, c.droppedCommits[c.id.job]...)
	for _, t := range c.registrations {
		bound := otherReplica
		if t.by == run.by && run.complete {
			bound = atOnce
		} else if run.job.attempts > 1 {
			bound += attemptWithin
		}
		deadline, ok := c.healthyFor(t, run.ended, bound, waits...)
		if bound == atOnce && (!deadline.Equal(run.ended.Add(bound)) || c.awaitsAttempt(deadline)) {
			continue
		}
		switch started := c.h.firstCommit; {
		case !ok || deadline.After(next):
		case started.IsZero() || started.After(deadline):
			c.failLate("waited for a run, and was not started", t, deadline)
		case bound == atOnce:
			c.counts.reason(startedAtOnce)
		}
	}
}

// awaitsAttempt reports whether an interrupted tick of the job was still open at a time.
func (c tickCheck) awaitsAttempt(then time.Time) bool {
	for id, h := range c.ticks {
		for cm, at := range h.commitTimes {
			if id.job == c.id.job && id.at < c.id.at && at.After(then) && cm.attempt() > 1 {
				return true
			}
		}
	}
	return false
}

// metLockOfFaultyReplica reports whether, between two times, a node refused the job's run lock
// because of a process that could not release it.
func (c *checker) metLockOfFaultyReplica(job string, from, to time.Time) bool {
	return slices.ContainsFunc(c.refusals, func(r refusal) bool {
		return r.job == job && !r.at.Before(from) && r.at.Before(to) &&
			c.processes[r.holder].faultDuring(r.at.Add(-redlock.DefaultTTL), r.at) != ""
	})
}

// waitsForRun reports whether a tick of the job was due during a run, under OverlapWait. A run lock
// also counts if its holder failed before the run began, because other replicas cannot know that.
func (c *checker) waitsForRun(j jobConfig, at time.Time) bool {
	if j.overlap != schedule.OverlapWait {
		return false
	}
	metRun := slices.ContainsFunc(c.runs[j.name], func(r *attempt) bool {
		return r.began.Before(at) && r.ended.After(at)
	})
	lastClaim := at.Add(min(j.graceOrDefault(), j.every))
	return metRun || c.metLockOfFaultyReplica(j.name, at, lastClaim)
}
