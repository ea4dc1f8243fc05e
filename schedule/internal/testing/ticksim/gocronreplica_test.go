package ticksim

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A gocronReplica is a process with a real gocron scheduler and an Elector. It follows each tick
// from its timer to gocron's question, so it knows the tick of a late run. Its jobs are due on
// whole milliseconds, plus their index in nanoseconds, which shows whose timer has fired.
type gocronReplica struct {
	scene     *takeoverScene
	name      string
	skew      time.Duration
	perCall   time.Duration // the CPU time that gocron needs for each call
	links     []*fakenode.Link
	client    *redlock.Client
	elector   *schedule.Elector
	scheduler gocron.Scheduler
	jobs      map[int]gocron.Job

	leading, dead atomic.Bool
	running       atomic.Int32                 // tasks
	frozen        atomic.Pointer[[2]time.Time] // the start and end of the last freeze
	halting       chan struct{}                // full during a pause or a stop
	stopped       bool                         // guarded by halting

	mu        sync.Mutex   // guards the fields below
	fired     []gocronTick // those for which gocron has not asked yet
	busyUntil time.Time    // with the calls so far
	cuts      []int        // by node, the reasons why the replica does not reach it

	history replicaHistory
}

// A replicaHistory has the times of what has happened to a replica.
type replicaHistory struct {
	firedAsLeader map[gocronTick]bool // has each tick that gocron's timers have fired

	started, ended time.Duration      // gocron's first Start; a crash, Shutdown or Close
	pauses         [][2]time.Duration // from StopJobs to Start
	halts          []time.Duration    // freezes, cuts, and calls of Shutdown and StopJobs
	leaves         []time.Duration    // a crash, losses of the lease, and calls of Close and Resign
}

const never = time.Duration(math.MaxInt64)

type jobIndexKey struct{}

// startProcess starts a replica, but not its gocron.
func (s *takeoverScene) startProcess() *gocronReplica {
	r := &gocronReplica{scene: s, name: fmt.Sprint("r", len(s.all)+1),
		skew: between(s.rng, -s.skew, s.skew), jobs: make(map[int]gocron.Job),
		halting: make(chan struct{}, 1), cuts: make([]int, len(s.nodes))}
	s.all = append(s.all, r)
	r.history = replicaHistory{firedAsLeader: make(map[gocronTick]bool),
		started: never, ended: never}
	r.frozen.Store(new([2]time.Time))
	if s.slow && s.oneIn(2) {
		r.perCall = between(s.rng, 4*time.Millisecond, 9*time.Millisecond)
	}
	s.trace.Printf(r.name, "starts: skew %v, %v for each call", r.skew, r.perCall)
	var nodes []redisnode.Node
	for _, n := range s.nodes {
		link := n.Link()
		r.links, nodes = append(r.links, link), append(nodes, link)
	}
	log := slog.New(tickWarningHandler{s.trace.Logger(r.name).Handler(), r})
	onLost := func(redlock.Event) { r.note(&r.history.leaves) }
	r.client = newClient(redlock.Config{Identity: r.name, Logger: log,
		Observer: &redlock.Observer{Lost: onLost}}, nodes, r)
	r.elector = orPanic(schedule.NewElector(r.client, "cron", schedule.WithOnChange(r.leading.Store)))
	opts := []gocron.SchedulerOption{gocron.WithDistributedElector(r),
		gocron.WithClock(gocronClock{clockwork.NewRealClock(), r}),
		gocron.WithStopTimeout(s.stopTimeout)}
	if s.limit > 0 {
		opts = append(opts, gocron.WithLimitConcurrentJobs(s.limit, s.limitMode))
	}
	r.scheduler = orPanic(gocron.NewScheduler(opts...))
	return r
}

func (s *takeoverScene) startReplica() *gocronReplica {
	r := s.startProcess()
	for i, j := range s.jobs {
		if j.removed == 0 {
			r.putJob(i)
		}
	}
	r.history.started = s.now()
	r.scheduler.Start()
	return r
}

// putJob adds one of the scene's jobs, or updates it.
func (r *gocronReplica) putJob(i int) {
	j := r.scene.jobs[i]
	first := r.scene.began.Add(j.offset - 2*time.Minute + time.Duration(i))
	opts := []gocron.JobOption{gocron.WithStartAt(gocron.WithStartDateTimePast(first)),
		gocron.WithContext(context.WithValue(context.Background(), jobIndexKey{}, i))}
	if j.singleton != 0 {
		opts = append(opts, gocron.WithSingletonMode(j.singleton))
	}
	if j.runs > 0 {
		opts = append(opts, gocron.WithLimitedRuns(j.runs))
	}
	when, task := gocron.DurationJob(j.period), gocron.NewTask(r.work, j.takes)
	if old, ok := r.jobs[i]; ok {
		orPanic(r.scheduler.Update(old.ID(), when, task, opts...))
	} else {
		r.jobs[i] = orPanic(r.scheduler.NewJob(when, task, opts...))
	}
}

// work is each job's task. It ignores its context, so that Shutdown has to wait.
func (r *gocronReplica) work(takes time.Duration) {
	r.running.Add(1)
	defer r.running.Add(-1)
	time.Sleep(takes)
}

func (r *gocronReplica) runNow(job int) {
	r.addTick(job, time.Now())
	_ = r.jobs[job].RunNow()
}

func (r *gocronReplica) leads() bool { return r.leading.Load() }

// note adds the present time to a part of the replica's history.
func (r *gocronReplica) note(times *[]time.Duration) {
	r.scene.mu.Lock()
	defer r.scene.mu.Unlock()
	*times = append(*times, r.scene.now())
}

// noteEnd records that the replica starts no further tick.
func (r *gocronReplica) noteEnd(how string) {
	r.scene.trace.Printf(r.name, "%s", how)
	r.scene.mu.Lock()
	defer r.scene.mu.Unlock()
	r.history.ended = min(r.history.ended, r.scene.now())
}

func orPanic[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Now is the client's clock. A test cannot stop the library's goroutines, so their wall clock stops
// during a freeze, and then jumps.
func (r *gocronReplica) Now() clock.Reading {
	now := clock.System{}.Now()
	if f := r.frozen.Load(); time.Now().Before(f[1]) {
		now.Wall = time.Duration(f[0].UnixNano())
	}
	now.Wall += r.skew
	return now
}

// A gocronClock is a replica's clock for gocron.
type gocronClock struct {
	clockwork.Clock
	r *gocronReplica
}

func (c gocronClock) Now() time.Time { return time.Now().Add(c.r.skew) }

func (c gocronClock) AfterFunc(d time.Duration, fire func()) clockwork.Timer {
	r, tick := c.r, c.Now().Add(d)
	return c.Clock.AfterFunc(d+time.Microsecond, func() { // gocron repeats a tick that is not past
		r.awaitThaw()
		r.addTick(tick.Nanosecond()%1000, tick.Truncate(time.Millisecond))
		fire()
	})
}

func (r *gocronReplica) addTick(job int, at time.Time) {
	tick := gocronTick{job, at.Sub(r.scene.began)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.scene.mode(job) != gocron.LimitModeWait { // only that mode keeps more than the newest
		r.fired = slices.DeleteFunc(r.fired, func(k gocronTick) bool { return k.job == job })
	}
	r.fired = append(r.fired, tick)
	r.history.firedAsLeader[tick] = r.leads()
}

// takeTick returns the tick for which gocron asks, and when the CPU will have got to that call.
func (r *gocronReplica) takeTick(job int) (gocronTick, time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.fired, func(k gocronTick) bool { return k.job == job })
	tick := r.fired[i]
	r.fired = slices.Delete(r.fired, i, i+1)
	r.busyUntil = latest(r.busyUntil, time.Now()).Add(r.perCall)
	return tick, r.busyUntil
}

func (r *gocronReplica) awaitThaw() { time.Sleep(time.Until(r.frozen.Load()[1])) }

// IsLeader passes gocron's question on, and records the answer.
func (r *gocronReplica) IsLeader(ctx context.Context) error {
	s := r.scene
	tick, turn := r.takeTick(ctx.Value(jobIndexKey{}).(int))
	c := &gocronCall{gocronTick: tick, by: r, began: s.now()}
	time.Sleep(time.Until(turn))
	r.awaitThaw()
	c.asked, c.led = s.now(), r.leads()
	c.err = r.elector.IsLeader(ctx)
	if r.awaitThaw(); r.dead.Load() {
		c.err = errCrashed
	}
	c.answered = s.now()
	s.trace.Printf(r.name, "asked %v ago for %v: %v", c.answered-c.asked, tick, c.err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, c)
	return c.err
}

func (r *gocronReplica) allNodes() (nodes []int) {
	for i := range r.links {
		nodes = append(nodes, i)
	}
	return nodes
}

// addCuts changes the number of reasons why the replica does not reach the nodes.
func (r *gocronReplica) addCuts(nodes []int, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, i := range nodes {
		r.cuts[i] += n
		r.links[i].Faults().Partition(r.cuts[i] > 0)
	}
}

func (r *gocronReplica) cut(nodes []int, d time.Duration) {
	r.note(&r.history.halts)
	r.addCuts(nodes, 1)
	time.AfterFunc(d, func() { r.addCuts(nodes, -1) })
}

func (r *gocronReplica) freeze(d time.Duration) {
	if now := time.Now(); now.After(r.frozen.Load()[1]) {
		r.frozen.Store(&[2]time.Time{now, now.Add(d)})
		r.cut(r.allNodes(), d-time.Microsecond) // the first request after the freeze must arrive
	}
}

func (r *gocronReplica) crash() {
	r.note(&r.history.leaves)
	r.noteEnd("crashes")
	r.dead.Store(true)
	r.addCuts(r.allNodes(), 1)
	go r.stop(0)
}

func (r *gocronReplica) resign() {
	r.note(&r.history.leaves)
	go r.elector.Resign(context.Background())
}

// isHalted reports whether the replica is frozen, or its gocron is stopped.
func (r *gocronReplica) isHalted() bool {
	return len(r.halting) > 0 || time.Now().Before(r.frozen.Load()[1])
}

// pause calls StopJobs, and Start when d has passed and all runs have ended.
func (r *gocronReplica) pause(d time.Duration) {
	r.halting <- struct{}{}
	defer func() { <-r.halting }()
	r.awaitThaw()
	time.Sleep(time.Microsecond) // gocron would keep a timer of this moment for Start, unseen
	r.note(&r.history.halts)
	began := r.scene.now()
	_ = r.scheduler.StopJobs()
	for time.Sleep(d); r.running.Load() > 0; {
		time.Sleep(time.Second)
	}
	r.awaitThaw()
	r.mu.Lock()
	r.fired = r.fired[len(r.fired)-r.scheduler.JobsWaitingInQueue():] // gocron has dropped the others
	r.history.pauses = append(r.history.pauses, [2]time.Duration{began, r.scene.now()})
	r.mu.Unlock()
	r.scheduler.Start()
}

// stop shuts gocron down, and closes the Elector after drain.
func (r *gocronReplica) stop(drain time.Duration) {
	r.halting <- struct{}{}
	defer func() { <-r.halting }()
	if r.stopped {
		return
	}
	r.stopped = true
	r.awaitThaw()
	r.noteEnd("shuts down")
	r.note(&r.history.halts)
	_ = r.scheduler.Shutdown() // a long run makes it time out
	time.Sleep(drain)
	r.closeElector()
	_ = r.client.Close()
}

func (r *gocronReplica) stopElectorFirst() {
	r.awaitThaw()
	r.closeElector()
	r.stop(0)
}

func (r *gocronReplica) closeElector() {
	r.noteEnd("closes its Elector")
	r.note(&r.history.leaves)
	_ = r.elector.Close()
}
