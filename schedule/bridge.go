package schedule

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
)

// The door lets package status in, without public names for it.
func init() {
	bridge.OpenScheduler = func(scheduler any) bridge.Scheduler {
		s, _ := scheduler.(*Scheduler)
		if s == nil || s.access.Engine == nil {
			return bridge.Scheduler{}
		}
		return bridge.Scheduler{
			Access: s.access, Shared: &s.shared, Job: s.setupOf, RunNow: s.runByName,
			Memory: s.memoryOf, Uptime: s.uptime,
			Now: func() time.Time { return s.clock.Now().In(s.location) },
			State: func() (bool, bool) {
				state := s.stateNow()
				return state != made, state == shutDown
			},
		}
	}
}

// uptime returns the time since Start, or 0 before.
func (s *Scheduler) uptime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == made {
		return 0
	}
	return s.access.Clock.Now().Since(s.began)
}

// byName returns a job, or nil.
func (s *Scheduler) byName(name string) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.jobs[name]
}

func (s *Scheduler) setupOf(name string) (bridge.Job, bool) {
	j := s.byName(name)
	if j == nil {
		return bridge.Job{}, false
	}
	setup := bridge.Job{Next: j.upcoming(3), Grace: j.mostGrace(),
		Overlaps: j.claimer.overlap == OverlapAllow, Attempts: j.claimer.attempts, CatchUp: j.catchUp.last}
	if len(setup.Next) > 1 {
		setup.Grace = j.tick(setup.Next[0], setup.Next[1]).grace
	}
	if j.record != nil {
		setup.History = j.record.plan.Keep
	}
	return setup, true
}

func (s *Scheduler) runByName(name string) error {
	j := s.byName(name)
	if j == nil {
		return fmt.Errorf("schedule: RunNow %q: %w", name, invalid("there is no such job"))
	}
	return j.RunNow()
}

func (s *Scheduler) memoryOf(name string) bridge.Memory {
	if j := s.byName(name); j != nil {
		return j.memory.read()
	}
	return bridge.Memory{}
}
