package ticksim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/schedule"
)

// runningJobs returns the jobs that have a run in progress, sorted by name.
func (c *checker) runningJobs() (jobs []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for job, runs := range c.runs {
		if runs[len(runs)-1].ended.IsZero() {
			jobs = append(jobs, job)
		}
	}
	slices.Sort(jobs)
	return jobs
}

// onEnded is Observer.Ended. If Cancel comes between the commit and the start of a run, the run may
// fail without a call of the job's function. onEnded records such a run in its stead.
func (p *process) onEnded(e schedule.TickEvent) {
	if p.dead.Load() || !errors.Is(e.Err, schedule.ErrRunCanceled) {
		return
	}
	c, job := p.checker, e.Tick.Job
	c.mu.Lock()
	called := slices.ContainsFunc(c.runs[job],
		func(r *attempt) bool { return r.Token == e.Tick.Token })
	var j jobConfig
	for _, t := range c.registrations {
		if t.by == p && t.job.name == job {
			j = t.job
		}
	}
	c.mu.Unlock()
	if !called {
		c.counts.reason("canceled before the job's function was called")
		p.beginRun(j, e.Tick)(e.Err)
	}
}

// checkCancel checks that the runs that had started before a call of Cancel end soon. Cancel may
// return ErrNotRunning only if none of them holds the run lock.
func (c *checker) checkCancel(a *action) {
	for _, r := range c.runs[a.job] {
		if !r.began.Before(a.called) || !r.ended.After(a.returned) ||
			r.by.faultDuring(r.committed, r.ended) != "" {
			continue
		}
		switch notRunning := a.outcome == "ErrNotRunning"; {
		case notRunning && r.job.overlap != schedule.OverlapAllow:
			c.failAround(idOf(r.Tick), a.called, "was running during %v", a)
		case !notRunning && a.outcome != succeeded, r.ended.Sub(a.returned) <= syncTime:
		case r.by.polls.Load() && r.ended.Sub(a.returned) <= 2*syncTime &&
			c.droppedAnyCommit(a.called, a.returned.Add(syncTime)):
			c.counts.excuse(cancelLate)
		case c.hasTokenFromAfterDataLoss(r, a.returned):
			c.counts.excuse(cancelMissed)
		default:
			c.failAround(idOf(r.Tick), a.called, "continued after %v", a)
		}
	}
}

// droppedAnyCommit reports whether a connection broke in a commit between two times.
func (c *checker) droppedAnyCommit(from, to time.Time) bool {
	return during(slices.Concat(slices.Collect(maps.Values(c.droppedCommits))...), from, to)
}

// hasTokenFromAfterDataLoss reports whether a run has no run lock, and a token whose time is later
// than a loss of data between the run's commit and to. The time of that restart does not cover it.
func (c *checker) hasTokenFromAfterDataLoss(r *attempt, to time.Time) bool {
	return r.job.overlap == schedule.OverlapAllow &&
		slices.ContainsFunc(c.dataLosses, func(loss time.Time) bool {
			return loss.After(r.committed) && loss.Before(to) &&
				time.UnixMicro(int64(r.Token)).After(loss.Add(-maxNodeSkew))
		})
}

// recordClaimTimes records when a node first executed the claim of each owner token in e.
func (c *checker) recordClaimTimes(e fakenode.Executed) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, arg := range e.Args {
		if strings.HasPrefix(arg, "ql1:") && c.claimedAt[arg].IsZero() {
			c.claimedAt[arg] = time.Now()
		}
	}
}

// checkCanceledRuns checks that each canceled run of a tick has a call of Cancel, and that no
// further attempt followed a Cancel.
func (c *checker) checkCanceledRuns(id tickID, h *tickLog) {
	for _, log := range h.withRequests() {
		for _, r := range log.runs {
			if r.canceled {
				c.counts.canceled.Add(1)
			}
			if r.canceled && !c.mayBeCanceled(id.job, log, r.ended) {
				c.failAround(id, r.ended, "was canceled without a Cancel (%v)", r)
			}
		}
	}
	for _, r := range h.runs[min(1, len(h.runs)):] {
		read := r.committed.Add(-claimTime)
		for _, a := range c.actions[id.job] {
			if a.op == opCancel && a.outcome == succeeded && a.called.After(h.runs[0].began) &&
				a.returned.Before(read) && r.by.faultDuring(read, r.began) == "" {
				c.failAround(id, r.began, "got a further attempt after %v", a)
			}
		}
	}
}

// mayBeCanceled reports whether a Cancel that was called before a time may cover a commit of h. The
// time of the claim counts, not that of the commit, because the claim fixes the fencing token.
func (c *checker) mayBeCanceled(job string, h *tickLog, before time.Time) bool {
	mayArriveLate := false
	for _, a := range c.actions[job] {
		if a.op != opCancel || !a.mayTakeEffect() || !a.called.Before(before) {
			continue
		}
		for cm := range h.commits {
			if !a.returned.Before(c.claimedAt[cm.owner]) {
				return true
			}
			mayArriveLate = mayArriveLate || (a.outcome == unknownOutcome &&
				time.UnixMicro(int64(cm.token)).Before(a.returned.Add(maxNodeSkew)))
		}
	}
	if mayArriveLate {
		c.counts.excuse(cancelHitLaterRun)
	}
	return mayArriveLate
}

// The checker must accept a canceled run if its claim raced with the Cancel, and only then.
func TestCheckerKnowsWhichRunsACancelMayEnd(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		act       func(*scene, *process)
		violation bool
	}{
		"Cancel returns between claim and commit": {act: func(s *scene, p *process) {
			s.afterNext("claim", func(fakenode.Executed) {
				p.freeze(100 * time.Millisecond)
				s.background.Go(func() {
					time.Sleep(10 * time.Millisecond) // until all nodes have the claim
					s.call(opCancel, "job", time.Time{})
				})
			})
			s.call(opTrigger, "job", time.Time{})
		}},
		"a failed Cancel arrives after the claim": {act: func(s *scene, _ *process) {
			s.afterNext("ticks", func(fakenode.Executed) { s.delayRequestsBriefly(30 * time.Second) })
			s.call(opCancel, "job", time.Time{})
			s.call(opTrigger, "job", time.Time{})
		}},
		"Cancel returns before the claim": {violation: true, act: func(s *scene, _ *process) {
			s.call(opCancel, "job", time.Time{})
			s.call(opTrigger, "job", time.Time{})
			unrecorded := s.newClient(&action{})
			defer unrecorded.Close()
			_ = schedule.Cancel(context.Background(), unrecorded, "job")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var got counts
			failure := seeded.Simulate(t, 1, func(trace *seeded.Trace) []string {
				violations := runCancelScene(&got, trace, c.act)
				if (len(violations) > 0) != c.violation || got.canceled.Load() != 1 {
					return append(violations, fmt.Sprintf("got %d violations and %d canceled runs",
						len(violations), got.canceled.Load()))
				}
				return nil
			})
			if failure != nil {
				t.Errorf("want a violation: %v, and one canceled run\n%s", c.violation,
					strings.Join(failure, "\n"))
			}
		})
	}
}

// runCancelScene calls act with one replica whose clock is slow, and returns the violations. A node
// has just restarted empty, so a Cancel covers this clock's tokens of the next seconds.
func runCancelScene(got *counts, trace *seeded.Trace, act func(*scene, *process)) []string {
	s := newScene(scenario{operated: true, scripted: sceneJob(365*day, time.Hour, atMostOnce)},
		got, trace)
	p := s.startProcess(-20 * time.Second)
	s.sleepUntil(0)
	s.nodes[0].RestartEmpty()
	act(s, p)
	time.Sleep(time.Minute)
	s.stop()
	s.checker.checkActions()
	return s.checker.errs
}
