package schedule

import (
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/door"
)

// The door lets package status in, without public names for it.
func init() {
	door.OpenScheduler = func(scheduler any) door.Scheduler {
		s, _ := scheduler.(*Scheduler)
		if s == nil || s.access.Engine == nil {
			return door.Scheduler{}
		}
		return door.Scheduler{
			Access: s.access, Shared: &s.shared, Job: s.setupOf, RunNow: s.runByName,
			Request: s.requestOf,
			Now:     func() time.Time { return s.clock.Now().In(s.location) },
			State: func() (bool, bool) {
				state := s.stateNow()
				return state != made, state == shutDown
			},
		}
	}
}

// byName returns a job, or nil.
func (s *Scheduler) byName(name string) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.jobs[name]
}

func (s *Scheduler) setupOf(name string) (door.Job, bool) {
	j := s.byName(name)
	if j == nil {
		return door.Job{}, false
	}
	setup := door.Job{Next: j.upcoming(3), Grace: j.mostGrace(),
		Overlaps: j.claimer.overlap == OverlapAllow}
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

func (s *Scheduler) requestOf(name string) door.Request {
	j := s.byName(name)
	if j == nil {
		return door.Request{}
	}
	j.request.mu.Lock()
	defer j.request.mu.Unlock()
	return j.request.last
}

// A lastRequest keeps how the last run on request went, so that who asked for it can see that.
type lastRequest struct {
	mu   sync.Mutex // guards last
	last door.Request
}

func (l *lastRequest) ended(e TickEvent) { l.keep(e, true) }

func (l *lastRequest) refused(tick Tick, err error) { l.keep(TickEvent{Tick: tick, Err: err}, false) }

func (l *lastRequest) keep(e TickEvent, ran bool) {
	if !e.Tick.Manual {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last.At, l.last.Ran, l.last.Took, l.last.Err = e.Tick.At, ran, e.Took, e.Err
	l.last.Ended = e.Tick.At.Add(e.Late + e.Took)
	if e.Err == nil {
		l.last.Succeeded = l.last.Ended
	}
}
