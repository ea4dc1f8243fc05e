package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/control"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/roster"
	"github.com/quorumlock/quorumlock/schedule/internal/slots"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/ticklog"
)

// A Scheduler runs jobs on gocron schedules, each tick on one replica. Every replica creates its
// own Scheduler with New and adds the same jobs. A Scheduler cannot be restarted after Shutdown.
// Its methods may be called concurrently.
type Scheduler struct {
	client    *redlock.Client
	access    bridge.Access
	log       *slog.Logger
	tickLog   *ticklog.Log
	observer  *Observer
	location  *time.Location
	dstPolicy gocron.DaylightSavingsTimePolicy
	ticksWait bool // WithConcurrency is set

	clock    *gocronx.Clock    // follows the nodes' clocks
	gocron   gocron.Scheduler  // fires the ticks
	window   *window.Window    // limits concurrent claims
	slots    *slots.Pool       // limits concurrent runs
	runner   *runner           // runs the ticks that this replica has won
	scanner  *recovery.Scanner // finds missed and lost ticks
	controls *control.Follower // pauses, cancels and requests from operators
	roster   *roster.Roster    // ranks this replica among the others; nil with gocron's limit
	rows     *rowHost          // follows the Source; nil if there is none

	startupReads chan struct{} // one element for each job that a startup tick is reading

	abandoned  claim.Abandoned // claims of all jobs that did not start their tick
	clockAsked atomic.Bool     // an Add has asked the nodes for their time
	shared     atomic.Value    // see bridge.Scheduler

	// What Shutdown cancels or waits for.
	claimCtx     context.Context // canceled when Shutdown begins
	cancelClaims context.CancelFunc
	claims       inflight
	missedCalls  inflight        // calls of Observer.Missed
	drainCtx     context.Context // ends when the context of any call of Shutdown ends
	cancelDrain  context.CancelCauseFunc
	drained      chan struct{}  // closed when gocron no longer needs to wait for runs
	background   sync.WaitGroup // clock, scanner, announcements and startup ticks
	stopControls func()
	stopped      chan struct{} // closed when Shutdown has finished
	shutdownErr  error         // set before stopped is closed

	mu            sync.Mutex // guards the fields below
	state         schedulerState
	startedAt     clock.Reading   // when Start was called
	gocronStarted chan struct{}   // closed when gocron has started
	jobs          map[string]*job // a nil job reserves the name for an Add in progress
	scanned       []*recovery.Job // the result of recoveryJobs; nil after jobs has changed
	retired       nameSet         // jobs that have retired and were not removed since
}

type schedulerState uint8

const (
	stateNew schedulerState = iota
	stateStarted
	stateShutDown
)

// New returns a Scheduler that uses the client's nodes. It does not block, and no job runs before
// Start. Operators can act on a job from Add on: to deploy a job paused, call Pause between Add and
// Start. Call Shutdown even if you never call Start.
//
// All invalid options are reported in one error that matches redlock.ErrInvalid.
func New(c *redlock.Client, opts ...Option) (*Scheduler, error) {
	access := bridge.Open(c)
	if access.Engine == nil {
		return nil, fmt.Errorf("schedule: New: %w", invalid("the client is nil"))
	}
	o := options{location: time.UTC, logger: access.Logger}
	for _, opt := range opts {
		if opt == nil {
			o.errs = append(o.errs, invalid("an Option is nil"))
			continue
		}
		opt(&o)
	}
	o.errs = append(o.errs, gocronx.CheckOptions(o.gocron), o.checkConcurrency())
	if err := errors.Join(o.errs...); err != nil {
		return nil, fmt.Errorf("schedule: New: %w", err)
	}
	s := &Scheduler{
		access: access, log: o.logger, tickLog: ticklog.New(o.logger), observer: o.observer,
		location: o.location, dstPolicy: gocronx.GlobalDSTPolicy(o.gocron),
		ticksWait: o.concurrency > 0, slots: slots.New(cmp.Or(o.concurrency, gocronx.Limit(o.gocron))),
		window: claim.NewWindow(access.NodeTimeout), jobs: make(map[string]*job),
		gocronStarted: make(chan struct{}), drained: make(chan struct{}),
		startupReads: make(chan struct{}, maxStartupReads),
		stopped:      make(chan struct{}), client: c, clock: gocronx.NewClock(access),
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
	s.warnOfLongMaxTTL()
	s.controls = control.NewFollower(access, s.log)
	s.runner = newRunner(s.clock, s.log, s.tickLog, s.observer)
	s.scanner = recovery.NewScanner(recovery.Config{Access: access, Clock: s.clock, Logger: s.log,
		Slots: s.slots, ClockLag: 1})
	if o.source != nil {
		s.rows = newRowHost(s, o.source, o.every)
	}
	s.claimCtx, s.cancelClaims = context.WithCancel(context.Background())
	if gocronx.Limit(o.gocron) == 0 { // a tick that waits for its turn would take one of gocron's slots
		s.roster = roster.New(s.claimCtx, access)
	}
	s.drainCtx, s.cancelDrain = context.WithCancelCause(context.Background())
	s.stopControls = s.controls.Start(control.Host{Serve: s.serveRequest,
		HasJob: func(_ context.Context, name string) bool { return s.findOrLookUp(name) != nil }})
	return s, nil
}

// Start starts running ticks. It first asks the nodes for their time, so it may block for
// NodeTimeout. A second call does nothing, and neither does a call after Shutdown.
//
// A tick may have been due just before Start, for example while all replicas were being replaced.
// Start runs the newest such tick of each job if all of the following hold:
//
//   - The tick is still within its Grace.
//   - No replica has run it.
//   - The nodes already stored this schedule for the job. So a new job does not run when it is
//     first deployed.
//
// gocron's monitors and listeners do not see such a run.
//
// No tick can run until a majority of the nodes answers. In the meantime the Scheduler logs the
// reason once a minute, calls Observer.Skipped for each tick that it misses, and computes NextRun
// from this machine's clock.
func (s *Scheduler) Start() {
	s.mu.Lock()
	if s.state != stateNew {
		s.mu.Unlock()
		return
	}
	s.state, s.startedAt = stateStarted, s.access.Clock.Now()
	up := &startup{scheduler: s, began: s.startedAt, reported: s.startedAt}
	s.background.Add(1)
	s.mu.Unlock()
	up.syncClock()
	synced := s.clock.Synced()
	if synced {
		up.finish()
	}
	go func() {
		defer s.background.Done()
		if !synced {
			up.awaitMajority()
			up.finish()
		}
		s.clock.Run(s.claimCtx)
	}()
}

// A JobInfo describes a job on this replica.
type JobInfo struct {
	Name     string
	Tags     []string
	Schedule string    // a description: "every day at 03:00"; in UTC unless it names a zone
	Next     time.Time // the next tick, in UTC; zero if none, before Start, and after Shutdown
	Running  bool      // a tick or a manual run is in progress on this replica
}

// Jobs returns the jobs of this replica, sorted by name. It does not contact the nodes, but
// computes the next tick of every job. For the jobs of all replicas and their ticks, see ReadJobs.
func (s *Scheduler) Jobs() []JobInfo {
	if s == nil {
		return nil
	}
	all := s.allJobs()
	jobs := slices.Grow([]JobInfo(nil), len(all))
	for _, j := range all {
		info := JobInfo{Name: j.name, Tags: slices.Clone(j.handle.Tags()),
			Schedule: j.spec.Description(), Running: j.active.Load() > 0}
		if next := j.handle.upcoming(1); len(next) > 0 {
			info.Next = next[0].UTC()
		}
		jobs = append(jobs, info)
	}
	slices.SortFunc(jobs, func(a, b JobInfo) int { return strings.Compare(a.Name, b.Name) })
	return jobs
}

// allJobs returns the current jobs, in no particular order.
func (s *Scheduler) allJobs() (jobs []*job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.jobs {
		if j != nil {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// findJob returns the job with the given name, or nil.
func (s *Scheduler) findJob(name string) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.jobs[name]
}

func (s *Scheduler) currentState() schedulerState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// warnOfLongMaxTTL warns if the quarantine after a restart of Redis outlasts the default Grace.
func (s *Scheduler) warnOfLongMaxTTL() {
	if s.access.MaxTTL > spec.MaxDefaultGrace {
		s.log.Warn("schedule: MaxTTL is above the default Grace, so ticks can be missed after Redis"+
			" restarts; lower MaxTTL, and use WithMaxHold for long locks",
			"max_ttl", s.access.MaxTTL, "grace", spec.MaxDefaultGrace)
	}
}
