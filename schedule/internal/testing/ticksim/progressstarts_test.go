package ticksim

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// startRuns records the outcome of each WithStartImmediately in a mix.
type startRuns struct {
	mu   sync.Mutex // guards runs and its values
	runs map[lockRequest]*startRun
}

// A startRun is the run of one job at the start of one replica.
type startRun struct {
	asked, ended time.Time // asked is zero if the job has no such run
	tasks        int
	answer       hookAnswer // if the claim has failed
}

// update changes the startRun of a replica and a job.
func (s *startRuns) update(replica, job string, change func(*startRun)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.runs == nil {
		s.runs = make(map[lockRequest]*startRun)
	}
	key := lockRequest{job, replica}
	if s.runs[key] == nil {
		s.runs[key] = new(startRun)
	}
	change(s.runs[key])
}

func (s *startRuns) expect(replica, job string) {
	s.update(replica, job, func(r *startRun) { r.asked = time.Now() })
}

func (s *startRuns) onTask(replica, job string) {
	s.update(replica, job, func(r *startRun) {
		r.tasks++
		r.ended = time.Now()
	})
}

func (s *startRuns) onAnswer(job string, a hookAnswer) {
	s.update(a.by, job, func(r *startRun) {
		r.answer = a
		r.ended = time.Now()
	})
}

// checkStarts requires one task for each run at the start, unless the job was running then, or the
// replica stopped while it waited for slow or failing nodes.
func (c *progressChecker) checkStarts() {
	for key, r := range c.starts.runs {
		switch {
		case r.asked.IsZero() || r.tasks > 1:
			c.Errorf("%s had too many manual runs of %s: %+v", key.process, key.job, *r)
		case r.tasks == 1:
			c.counts.reason(ranAtStart)
		case errors.Is(r.answer.err, schedule.ErrTickOverlap) && c.wasRunning(key.job, r):
			c.counts.reason(skippedAtStart)
		case r.answer.stopped && c.mix.isSlowOrFailing():
			c.counts.reason(stoppedAtStart)
		default:
			c.Errorf("%s did not run at the start of %s: %v", key.job, key.process, r.answer)
		}
	}
}

const (
	skippedAtStart = "no run at the start: the job was running"
	stoppedAtStart = "no run at the start: the replica stopped first"
)

// lockMargin returns how long before and after a task other replicas may find its run lock.
func (m *mix) lockMargin() time.Duration { return 4*m.Round() + 2*m.MaxSkew + mixedRunTime }

// wasRunning reports whether another run of the job was starting or in progress while r was
// claimed. A manual run takes the run lock before its commit, which slow nodes can make it repeat.
func (c *progressChecker) wasRunning(job string, r *startRun) bool {
	margin := c.mix.lockMargin()
	meets := func(task mixedTask) bool {
		return task.at.After(r.asked.Add(-margin)) && task.at.Before(r.ended.Add(margin))
	}
	for id, tasks := range c.tasks {
		if id.job == job && slices.ContainsFunc(tasks, meets) {
			return true
		}
	}
	for key, other := range c.starts.runs {
		if key.job == job && other.asked.Before(r.ended) && other.ended.After(r.ended) {
			return true
		}
	}
	return false
}

// metStartRun reports whether a tick was skipped, and a run at the start fell into its Grace.
func (c *progressChecker) metStartRun(id tickID) bool {
	skipped := slices.ContainsFunc(c.answers[id], func(a hookAnswer) bool {
		return errors.Is(a.err, schedule.ErrTickOverlap)
	})
	from := id.time().Add(-c.mix.lockMargin())
	to := id.time().Add(min(c.mix.Every, grace))
	for key, r := range c.starts.runs {
		if key.job == id.job && r.tasks > 0 && r.ended.After(from) && r.asked.Before(to) {
			return skipped
		}
	}
	return false
}
