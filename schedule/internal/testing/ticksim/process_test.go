package ticksim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A process is one incarnation of a replica, from its start to its crash or shutdown.
type process struct {
	*cluster
	replica     *replica
	name        string
	started     time.Time
	client      *redlock.Client
	sched       *schedule.Scheduler
	gocron      gocron.Scheduler // replaces sched if onLocker is set
	clock       *skewedClock
	links       []*faultyLink
	dead        atomic.Bool
	mayPoll     bool         // the process learns of most actions only by polling
	polls       atomic.Bool  // see markPollingProcesses
	frozenUntil atomic.Int64 // when the current or last freeze ends, in Unix ns

	mu           sync.Mutex // guards the fields below
	rng          *rand.Rand
	commitFaults map[string]*commitFault // by the owner token of the claim
	faults       []fault                 // when the process was faulty
}

// A fault is a period in which a process, a node or the network was faulty.
type fault struct {
	from, to time.Time // to is zero if the fault does not end
	what     string
	restarts uint64 // the bit of the node that restarts, if any
	empty    bool   // that node loses its data
}

// A skewedClock is the synctest bubble's clock with an offset on the wall clock.
type skewedClock struct{ offset atomic.Int64 }

// Now reads the wall clock and the monotonic clock.
func (c *skewedClock) Now() clock.Reading {
	now := clock.System{}.Now()
	now.Wall += time.Duration(c.offset.Load())
	return now
}

// wallTime returns the time that the clock shows.
func (c *skewedClock) wallTime() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func newProcess(r *replica, generation int) *process {
	cl := r.cluster
	p := &process{cluster: cl, replica: r, name: fmt.Sprintf("r%d.%d", r.index, generation),
		started: time.Now(), clock: &skewedClock{}, commitFaults: make(map[string]*commitFault),
		rng: rand.New(rand.NewPCG(cl.seed, uint64(linkStream+1000*r.index+100_000*generation)))}
	p.mayPoll = cl.operated && generation%4 == 0
	p.clock.offset.Store(int64(between(p.rng, -maxSkew, maxSkew)))
	var nodes []redisnode.Node
	for _, n := range cl.nodes {
		link := &faultyLink{Link: n.Link(), process: p}
		link.Faults().DelayRequests(p.freezeDelay)
		link.Faults().DelayReplies(p.freezeDelay)
		if p.mayPoll {
			link.Faults().LosePublished(p.polls.Load)
		}
		p.links = append(p.links, link)
		nodes = append(nodes, link)
	}
	logger := cl.trace.Logger(p.name)
	cfg := redlock.Config{Identity: p.name, Logger: logger}
	p.client = newClient(cfg, nodes, p.clock)
	cl.checker.addProcess(p)
	cl.trace.Printf(p.name, "starts with a clock offset of %v", time.Duration(p.clock.offset.Load()))
	if cl.onLocker {
		p.startOnLocker(r.config)
	} else {
		p.startScheduler(r.config, logger)
	}
	return p
}

// startScheduler starts the jobs on a Scheduler.
func (p *process) startScheduler(jobs config, logger *slog.Logger) {
	if p.sourced {
		logger = slog.New(warningHandler{logger.Handler(), p})
	}
	options := append(p.options(), schedule.WithLogger(logger),
		schedule.WithObserver(&schedule.Observer{Skipped: p.checker.onSkipped, Ended: p.onEnded,
			Missed: p.onMissed}))
	p.sched = orPanic(schedule.New(p.client, append(options, p.databaseOptions()...)...))
	for _, j := range jobs {
		p.add(j)
	}
	if p.checkpointed {
		connection{p}.addBill()
	}
	p.sched.Start()
}

// add adds a job to the scheduler, unless the process has crashed.
func (p *process) add(j jobConfig) {
	if p.onLocker {
		p.addOnLocker(j)
		return
	}
	t := &registration{job: j, by: p, from: time.Now()}
	_, err := p.sched.Add(j.name, j.when(), p.runner(j), j.options()...)
	if err != nil && !p.dead.Load() {
		panic(err)
	}
	for _, info := range p.sched.Jobs() {
		if info.Name == j.name {
			t.description = info.Schedule
		}
	}
	p.trace.Printf(p.name, "adds %s: %s, %+v", j.name, t.description, j.settings)
	p.checker.added(t)
}

// remove removes a job from the scheduler, unless the process has crashed.
func (p *process) remove(job string) {
	if p.onLocker {
		p.gocron.RemoveByTags(job)
	} else if err := p.sched.Remove(job); err != nil && !p.dead.Load() {
		panic(err)
	}
	p.trace.Printf(p.name, "removes %s", job)
	p.checker.removed(p, job)
}

// addAgain removes each job and adds it again at once, unless the process has crashed.
func (p *process) addAgain(c config) {
	p.trace.Printf(p.name, "removes and adds all jobs")
	for _, j := range c {
		removeErr := p.sched.Remove(j.name)
		_, addErr := p.sched.Add(j.name, j.when(), p.runner(j), j.options()...)
		if err := errors.Join(removeErr, addErr); err != nil && !p.dead.Load() {
			panic(err)
		}
	}
}

// freezeDelay returns how long a message is delayed because the process is frozen.
func (p *process) freezeDelay() time.Duration {
	left := time.Until(time.Unix(0, p.frozenUntil.Load()))
	if left <= 0 {
		return 0
	}
	return left + time.Duration(rand.Int64N(int64(time.Millisecond)))
}

// runner returns the function of a job. It records each run, unless the process has crashed.
func (p *process) runner(j jobConfig) func(context.Context, schedule.Tick) error {
	return func(ctx context.Context, tick schedule.Tick) error {
		for left := p.freezeDelay(); left > 0; left = p.freezeDelay() {
			time.Sleep(left)
		}
		interrupted := ctx.Err() != nil && !errors.Is(context.Cause(ctx), schedule.ErrRunCanceled)
		if p.dead.Load() || interrupted {
			return context.Canceled
		}
		end := p.beginRun(j, tick)
		timer := time.NewTimer(j.durations[p.pickIndex(tick.At, len(j.durations))])
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
		err := context.Cause(ctx)
		if err == nil && p.runFails() {
			err = errRunFailed
		}
		end(err)
		return err
	}
}

// beginRun records that a run starts, and returns the function that records its end.
func (p *process) beginRun(j jobConfig, tick schedule.Tick) (end func(error)) {
	endInChecker := p.checker.onRunStart(p, j, tick)
	endInRecord := p.checker.record.Begin(ticktest.Run{Job: tick.Job, At: tick.At, Token: tick.Token,
		Replica: p.name, Manual: tick.Manual || tick.Rerun, Missed: tick.Missed || tick.Attempt > 1})
	return func(err error) {
		if !p.dead.Load() {
			endInRecord()
		}
		endInChecker(err)
	}
}

// errRunFailed is the error of a run that fails by itself.
var errRunFailed = errors.New("the job failed")

// runFails decides whether a run that was not interrupted returns errRunFailed.
func (p *process) runFails() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.operated && p.scripted == nil && p.rng.Float64() < failChance
}

// pickIndex returns a number below n for a tick, the same on every replica. The remainder of the
// time would not do, because ticks a minute apart would all get the same number.
func (sc *scenario) pickIndex(at time.Time, n int) int {
	return rand.New(rand.NewPCG(sc.seed, uint64(at.UnixMilli()))).IntN(n)
}

// recordFault records that the process is faulty for d, or for good if d is 0.
func (p *process) recordFault(what string, d time.Duration) {
	p.trace.Printf(p.name, "fault: %s, lasting %v", what, d)
	s := fault{from: time.Now(), what: what}
	if d > 0 {
		s.to = s.from.Add(d)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults = append(p.faults, s)
}

// faultDuring returns the name of a fault that affected the process between from and to, or "".
func (p *process) faultDuring(from, to time.Time) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.faults {
		if s.from.Before(to) && (s.to.IsZero() || s.to.After(from)) {
			return s.what
		}
	}
	if p.inOutage(from, to) {
		return "outage"
	}
	return ""
}

// stepClock gives the process's wall clock a new offset.
func (p *process) stepClock(offset time.Duration) {
	before := time.Duration(p.clock.offset.Swap(int64(offset)))
	p.trace.Printf(p.name, "clock is stepped by %v", offset-before)
}

// goneBy reports whether the process crashed or was shut down before a time.
func (p *process) goneBy(then time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.faults,
		func(s fault) bool { return s.to.IsZero() && s.from.Before(then) })
}

// crash disconnects the process for good, and ends its goroutines.
func (p *process) crash(what string) {
	if p.dead.Swap(true) {
		return
	}
	p.recordFault(what, 0)
	for _, link := range p.links {
		link.Faults().Partition(true)
	}
	p.background.Go(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		p.shutdown(ctx)
	})
}

// shutdown ends the goroutines of the process.
func (p *process) shutdown(ctx context.Context) {
	if p.onLocker {
		_ = p.gocron.Shutdown()
	} else {
		_ = p.sched.Shutdown(ctx)
	}
	_ = p.client.Close()
}

// disconnect cuts the process off from all nodes for d.
func (p *process) disconnect(what string, d time.Duration) {
	p.recordFault(what, d+time.Second)
	for _, link := range p.links {
		link.Faults().Partition(true)
	}
	p.background.Go(func() {
		time.Sleep(d)
		if p.dead.Load() {
			return
		}
		for _, link := range p.links {
			link.Faults().Partition(false)
		}
	})
}

// freeze pauses the process for d. All messages to and from the process are delayed until then.
func (p *process) freeze(d time.Duration) {
	p.recordFault("frozen", d+time.Second)
	p.frozenUntil.Store(time.Now().Add(d).UnixNano())
}

// gracefulShutdown is the name of the fault that is recorded for a process that was shut down.
const gracefulShutdown = "shut down"

// redeploy shuts the process down gracefully. A Scheduler gives its runs a minute to finish, and
// gocron cancels them.
func (p *process) redeploy() {
	p.recordFault(gracefulShutdown, 0)
	p.background.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		p.shutdown(ctx)
	})
}

var _ redisnode.Node = (*faultyLink)(nil)
