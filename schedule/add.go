package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// Add adds a job, before or after Start. Use the same name, schedule and options on all replicas: a
// tick is known by the job's name and its instant. Intervals count from the epoch, not from Start.
//
// run is called in a goroutine of its own for every tick that this replica wins. Its context ends
// when the run lock is lost, or at the end of Shutdown. An error or a panic of run goes to the
// Observer and the Logger; the next tick runs all the same.
//
// After Start, Add runs the job's newest tick if that is still within its Grace, as Start does. So a
// tick between Remove and Add is not missed.
//
// A job whose schedule has ended retires one to two hours after its last tick, or after a day if that
// tick did not succeed. It then leaves Jobs, the metrics and the memory of the Scheduler, and its name
// is free again. With WithCatchUp, Add accepts a job that has ended within the catch-up window.
//
// The first call, and those beside it, ask the nodes for their time, because their clocks say what is
// past, and so they may block for NodeTimeout.
//
// An error matches redlock.ErrInvalid if the name is empty, taken, or longer than
// redlock.MaxNameLen; or if the schedule would mean different instants on different replicas, has
// no instants, has some less than 100 ms apart, or is not one of gocron's. After Shutdown it
// matches redlock.ErrClosed.
//
// RunNow of the job that Add returns is not gocron's. It runs the job once, on request, and uses up
// no tick. If several replicas are asked, each may run it. Under OverlapSkip a request does nothing
// while a run is under way on any replica, and Observer.Skipped is called. RunNow returns an error
// before Start and after Shutdown. gocron's limits, monitors and listeners do not see such a run.
func (s *Scheduler) Add(
	name string, when gocron.JobDefinition, run func(context.Context, Tick) error,
	opts ...JobOption,
) (gocron.Job, error) {
	j, err := s.add(name, when, run, opts)
	if err != nil {
		return nil, fmt.Errorf("schedule: Add %s: %w", quotedName(name), err)
	}
	return j, nil
}

func (s *Scheduler) add(
	name string, when gocron.JobDefinition, run func(context.Context, Tick) error,
	opts []JobOption,
) (*job, error) {
	o := jobOptions{policy: s.policy, history: defaultHistory}
	for _, opt := range opts {
		if opt == nil {
			o.faults = append(o.faults, invalid("a JobOption is nil"))
			continue
		}
		opt.applyJob(&o)
	}
	o.faults = append(o.faults, checkJobName(name), o.checkAttempts())
	if run == nil {
		o.faults = append(o.faults, invalid("run is nil"))
	}
	if !s.asked.Load() && !s.clock.Synced() { // no sync.Once: see redlock.Client.Close
		s.clock.Sync(s.claims)
		s.asked.Store(true)
	}
	p, ended, err := planOrEnded(when, s.location, s.clock.Now(), o)
	grace := cmp.Or(o.grace, mostGrace)
	if err == nil && o.grace == 0 && o.catchUp.last > 0 && o.catchUp.within <= grace {
		grace = defaultGrace(p, s.clock.Now())
	}
	if err := errors.Join(append(o.faults, err, o.checkCatchUp(grace))...); err != nil {
		return nil, err
	}
	if err := s.reserve(name); err != nil {
		return nil, err
	}
	j := newJob(s, name, p, run, o)
	if ended {
		p = j.catchUpOnly()
	}
	err = j.hand(p, o.tags)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil:
		delete(s.jobs, name)
		return nil, fmt.Errorf("%w: %w", redlock.ErrInvalid, gocronx.Printable(err))
	case s.state == shutDown: // in between, so gocron may have returned an empty job
		delete(s.jobs, name)
		return nil, errShutDown
	}
	s.jobs[name] = j
	s.retired.take(name)
	for _, warning := range j.plan.Warnings {
		s.log.Warn("schedule: "+safetext.Text(warning), "job", safetext.Text(name))
	}
	select {
	case <-s.started:
		s.join(j)
	default:
	}
	return j, nil
}

// join does for a job that was added to a running Scheduler what Start does for the others: it
// announces the job, and runs a tick that was due just before. Called with s.mu held.
func (s *Scheduler) join(j *job) {
	j.announce(false)
	added, now := s.clock.At(j.added), s.clock.Now()
	s.keeping.Go(func() { s.catchUp(s.overdue([]*job{j}, added, added, now), quorum.Outcome{}) })
	if j.interval > 0 && j.interval < time.Second { // the nodes soon drop the ticks around a gap
		s.wakeWatch()
	}
}

func checkJobName(name string) error {
	switch {
	case name == "":
		return invalid("the name is empty")
	case len(name) > redlock.MaxNameLen:
		return invalid("a name of %d bytes, at most %d", len(name), redlock.MaxNameLen)
	}
	return nil
}

// quotedName quotes a job name for an error, and cuts one that is too long to be valid.
func quotedName(name string) string {
	if len(name) > redlock.MaxNameLen {
		return safetext.Quoted(name)
	}
	return strconv.Quote(name)
}

// reserve takes a name.
func (s *Scheduler) reserve(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == shutDown {
		return errShutDown
	}
	if _, taken := s.jobs[name]; taken {
		return invalid("the name is taken by another job")
	}
	s.jobs[name] = nil
	return nil
}

// Remove removes a job, so that it has no more ticks on this replica. A run that is under way goes
// on, and Remove does not wait for it. A tick that is just being put on record still runs, because no
// other replica would run it. If there is no such job, the error matches redlock.ErrInvalid; a job
// that has retired can still be removed.
func (s *Scheduler) Remove(name string) error {
	s.mu.Lock()
	j := s.jobs[name]
	if j != nil {
		delete(s.jobs, name)
	}
	retired := s.retired.take(name)
	s.mu.Unlock()
	if j == nil && retired {
		return nil
	}
	if j == nil {
		return fmt.Errorf("schedule: Remove %s: %w", quotedName(name), invalid("there is no such job"))
	}
	j.removed.Store(true)
	// gocron may have removed it by itself, at WithStopAt.
	if err := s.gocron.RemoveJob(j.ID()); err != nil && !errors.Is(err, gocron.ErrJobNotFound) {
		return fmt.Errorf("schedule: Remove %q: %w", name, err)
	}
	return nil
}

// defaultGrace returns the longest Grace that the next ticks have without WithGrace.
func defaultGrace(p spec.Spec, now time.Time) (grace time.Duration) {
	next := p.NextTimes(now, spec.Lookahead)
	for i := 1; i < len(next); i++ {
		grace = max(grace, newDue(next[i-1], next[i], 0).grace)
	}
	return cmp.Or(grace, mostGrace)
}
