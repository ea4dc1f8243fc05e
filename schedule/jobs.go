package schedule

import (
	"slices"
	"strings"
	"time"
)

// A JobInfo is a job as one replica has it.
type JobInfo struct {
	Name     string
	Tags     []string
	Schedule string    // in words: "every day at 03:00"; UTC, if it names no zone
	Next     time.Time // its next instant, UTC; zero: there is none, as before Start and after Shutdown
	Running  bool      // on this replica, also on request
}

// Jobs returns the jobs of this replica, sorted by name. It asks no node. For the jobs of all
// replicas, and what became of their ticks, see ReadJobs.
func (s *Scheduler) Jobs() []JobInfo {
	if s == nil {
		return nil
	}
	var jobs []JobInfo
	for _, j := range s.all() {
		info := JobInfo{Name: j.name, Tags: slices.Clone(j.Tags()), Schedule: j.plan.Description(),
			Running: j.active.Load() > 0}
		if next := j.upcoming(1); len(next) > 0 {
			info.Next = next[0].UTC()
		}
		jobs = append(jobs, info)
	}
	slices.SortFunc(jobs, func(a, b JobInfo) int { return strings.Compare(a.Name, b.Name) })
	return jobs
}

// mostUpcoming ends the search for an instant that has not passed.
const mostUpcoming = 1 << 14

// upcoming returns up to n instants that are still to come. gocron's own list begins with those
// whose ticks are being claimed or run, however many that are.
func (j *job) upcoming(n int) []time.Time {
	if j.scheduler.stateNow() != started {
		return nil
	}
	now := j.scheduler.clock.Now()
	for ask := n + 1; ; ask *= 4 {
		next, _ := j.NextRuns(ask) // fails if the job is gone, and then it has none
		ends := len(next) < ask
		next = slices.DeleteFunc(next, func(at time.Time) bool { return !at.After(now) })
		if len(next) >= n || ends || ask >= mostUpcoming {
			return next[:min(n, len(next))]
		}
	}
}

func (s *Scheduler) stateNow() schedulerState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}
