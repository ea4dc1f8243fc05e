package schedule

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// A Scheduler runs jobs by gocron's schedules, each tick on one replica. Every replica makes its
// own with New, with the same jobs. It can be used once: Add, Start, Shutdown. Its methods may be
// called concurrently.
type Scheduler struct {
	access   bridge.Access
	log      *slog.Logger
	skips    *skips
	observer *Observer
	location *time.Location
	policy   gocron.DaylightSavingsTimePolicy
	clock    *gocronx.Clock
	turns    *window.Window // of claims
	gocron   gocron.Scheduler
	limited  bool // gocron runs only so many jobs at once

	claiming  gate // ticks on their way to a claim
	running   gate // runs, from their commit on
	telling   gate // calls of Observer.Missed
	lateRuns  lateRuns
	wake      chan struct{} // ends a pause of watch; capacity 1
	underWay  underWay
	claims    context.Context
	endClaims context.CancelFunc
	runs      context.Context // when it ends, so do the contexts of all runs
	endRuns   context.CancelCauseFunc
	patience  context.Context // ends with the first context that Shutdown was called with
	hurry     context.CancelCauseFunc
	left      chan struct{}  // closed when gocron need not wait for runs any more
	keeping   sync.WaitGroup // the clock's keeper, and those who catch up
	asked     atomic.Bool    // the first Add has asked the nodes for their time
	ran       atomic.Bool    // a run has ended well
	shared    atomic.Value   // see bridge.Scheduler
	startedAt int64          // Start by the nodes' clocks, in ms; set before started is closed

	mu      sync.Mutex // guards below
	state   schedulerState
	began   clock.Reading   // Start
	started chan struct{}   // closed when gocron has started
	jobs    map[string]*job // nil: the name is taken by an Add under way
	retired nameSet         // of finished jobs that have left jobs, and were not removed
	ended   chan struct{}   // closed when Shutdown is through
	err     error           // of Shutdown, once ended is closed
}

type schedulerState uint8

const (
	made schedulerState = iota
	started
	shutDown
)

// New makes a Scheduler over the nodes of the client. It does not block, and no job runs before
// Start. All faults of the options are reported in one error that matches redlock.ErrInvalid.
func New(c *redlock.Client, opts ...Option) (*Scheduler, error) {
	access := bridge.Open(c)
	if access.Engine == nil {
		return nil, fmt.Errorf("schedule: New: %w", invalid("the client is nil"))
	}
	o := options{location: time.UTC, logger: access.Logger}
	for _, opt := range opts {
		if opt == nil {
			o.faults = append(o.faults, invalid("an Option is nil"))
			continue
		}
		opt(&o)
	}
	o.faults = append(o.faults, gocronx.CheckOptions(o.gocron))
	if err := errors.Join(o.faults...); err != nil {
		return nil, fmt.Errorf("schedule: New: %w", err)
	}
	s := &Scheduler{
		access: access, log: o.logger, skips: newSkips(o.logger), observer: o.observer,
		location: o.location, policy: gocronx.GlobalDSTPolicy(o.gocron), limited: gocronx.HasLimit(o.gocron),
		clock: gocronx.NewClock(access), turns: newTurns(access.NodeTimeout), left: make(chan struct{}),
		started: make(chan struct{}), ended: make(chan struct{}), jobs: make(map[string]*job),
		wake: make(chan struct{}, 1),
	}
	var err error
	s.gocron, err = gocron.NewScheduler(append(slices.Clone(o.gocron),
		gocron.WithLocation(o.location), gocron.WithClock(s.clock))...)
	if err != nil {
		return nil, fmt.Errorf("schedule: New: %w: %w", redlock.ErrInvalid, gocronx.Printable(err))
	}
	if warning := localWarning(o.location, time.Local, time.Now()); warning != "" {
		s.log.Warn(warning)
	}
	s.claims, s.endClaims = context.WithCancel(context.Background())
	s.runs, s.endRuns = context.WithCancelCause(context.Background())
	s.patience, s.hurry = context.WithCancelCause(context.Background())
	return s, nil
}

// Start begins to run ticks. It first asks the nodes for their time, so it may block for
// NodeTimeout. A second call does nothing, nor does one after Shutdown.
//
// If a tick was due before Start, as when all replicas were being replaced, the newest of its job is
// run late: if it is still within its Grace, nobody has run it, and the nodes know the job with
// this schedule from before. So a new job does not run at its first start. gocron's monitors and
// listeners do not see such a run.
//
// If no majority of the nodes answers, no tick can run until one does. The log says why, once a
// minute, and Observer.Skipped is called for every tick that is missed. Until then NextRun goes by
// the clock of this machine.
func (s *Scheduler) Start() {
	s.mu.Lock()
	if s.state != made {
		s.mu.Unlock()
		return
	}
	s.state, s.began = started, s.access.Clock.Now()
	g := &gap{began: s.began, told: s.began}
	s.keeping.Add(1)
	s.mu.Unlock()
	g.asked(s)
	known := s.clock.Synced()
	if known {
		s.plan(g)
	}
	go func() {
		defer s.keeping.Done()
		if !known {
			s.learnTime(g)
			s.plan(g)
		}
		s.clock.Run(s.claims)
	}()
}

// plan starts gocron, which then plans all instants from now on. That has to be by the nodes' clocks.
// If it were by a clock that is an hour ahead, gocron would run nothing for an hour.
func (s *Scheduler) plan(g *gap) {
	defer close(s.started)
	if s.claims.Err() == nil {
		jobs, now := s.all(), s.clock.Freeze(s.gocron.Start)
		began, told := s.clock.At(g.began), s.clock.At(g.told)
		s.startedAt = began.UnixMilli()
		s.keeping.Go(func() { s.catchUp(s.overdue(jobs, began, told, now), g.why) })
		s.keeping.Go(s.keepAnnounced)
		s.keeping.Go(s.watch)
	}
}

// all returns all jobs.
func (s *Scheduler) all() (jobs []*job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.jobs {
		if j != nil {
			jobs = append(jobs, j)
		}
	}
	return jobs
}
