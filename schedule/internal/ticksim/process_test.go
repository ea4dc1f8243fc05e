package ticksim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A process is one life of a replica.
type process struct {
	*world
	slot   *slot
	name   string
	client *redlock.Client
	sched  *schedule.Scheduler
	clock  *wrongClock
	ways   []*way
	dead   atomic.Bool
	thaw   atomic.Int64 // until when it is frozen, in Unix ns; in the past: it is not

	mu    sync.Mutex // guards below
	dice  *rand.Rand
	fates map[string]*fate // by owner token of the claim
	ails  []span           // when something was wrong with it
}

// A span is a time in which something was wrong.
type span struct {
	from, to time.Time // to zero: to the end
	what     string
	restarts uint64 // the bit of a node that restarts in it
}

// A wrongClock is the clock of the bubble, but its wall clock is wrong.
type wrongClock struct{ offset atomic.Int64 }

// Now reads both clocks.
func (c *wrongClock) Now() clock.Reading {
	now := clock.System{}.Now()
	now.Wall += time.Duration(c.offset.Load())
	return now
}

func newProcess(s *slot, life int) *process {
	w := s.world
	p := &process{world: w, slot: s, name: fmt.Sprintf("r%d.%d", s.index, life),
		clock: &wrongClock{}, fates: make(map[string]*fate),
		dice: rand.New(rand.NewPCG(w.seed, uint64(wayStream+1000*s.index+100_000*life)))}
	p.clock.offset.Store(int64(between(p.dice, -mostSkew, mostSkew)))
	var nodes []quorum.Node
	for _, n := range w.nodes {
		way := &way{Link: n.Link(), process: p}
		way.Faults().DelayRequests(p.stays)
		way.Faults().DelayReplies(p.stays)
		p.ways = append(p.ways, way)
		nodes = append(nodes, way)
	}
	silent := slog.New(slog.DiscardHandler)
	made, err := bridge.NewClient(redlock.Config{Identity: p.name, Logger: silent}, nodes, p.clock)
	if err != nil {
		panic(err)
	}
	p.client = made.(*redlock.Client)
	p.sched, err = schedule.New(p.client, append(w.options(), schedule.WithLogger(silent),
		schedule.WithObserver(&schedule.Observer{Skipped: w.account.skipped, Missed: p.told}))...)
	if err != nil {
		panic(err)
	}
	w.account.born(p)
	for _, j := range s.config {
		p.add(j)
	}
	p.sched.Start()
	return p
}

// add adds a job to the scheduler, unless the process has crashed.
func (p *process) add(j jobPlan) {
	t := &tenure{job: j, by: p, from: time.Now()}
	_, err := p.sched.Add(j.name, j.when(), p.runner(j), j.options()...)
	if err != nil && !p.dead.Load() {
		panic(err)
	}
	for _, info := range p.sched.Jobs() {
		if info.Name == j.name {
			t.words = info.Schedule
		}
	}
	p.account.added(t)
}

// remove removes a job from the scheduler, unless the process has crashed.
func (p *process) remove(job string) {
	if err := p.sched.Remove(job); err != nil && !p.dead.Load() {
		panic(err)
	}
	p.account.removed(p, job)
}

// stays returns how much longer a message takes because the process is frozen.
func (p *process) stays() time.Duration {
	left := time.Until(time.Unix(0, p.thaw.Load()))
	if left <= 0 {
		return 0
	}
	return left + time.Duration(rand.Int64N(int64(time.Millisecond)))
}

// runner returns the run of a job. It records its tick, unless the process is dead.
func (p *process) runner(j jobPlan) func(context.Context, schedule.Tick) error {
	return func(ctx context.Context, tick schedule.Tick) error {
		for left := p.stays(); left > 0; left = p.stays() {
			time.Sleep(left)
		}
		if p.dead.Load() || ctx.Err() != nil {
			return context.Canceled
		}
		ended := p.account.begins(p, j, tick)
		end := p.account.record.Begin(ticktest.Run{Job: tick.Job, At: tick.At, Token: tick.Token,
			Replica: p.name, Missed: tick.Missed || tick.Attempt > 1})
		timer := time.NewTimer(j.runs[p.which(tick.At, len(j.runs))])
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
		if !p.dead.Load() {
			end()
		}
		err := context.Cause(ctx)
		ended(err == nil && !p.dead.Load())
		return err
	}
}

// which chooses one of n for a tick, the same one on every replica. It cannot just take the
// remainder of the time, because ticks are a minute apart and would all have the same.
func (p *plan) which(at time.Time, n int) int {
	return rand.New(rand.NewPCG(p.seed, uint64(at.UnixMilli()))).IntN(n)
}

// ail records that something is wrong with the process for d; 0: for good.
func (p *process) ail(what string, d time.Duration) {
	s := span{from: time.Now(), what: what}
	if d > 0 {
		s.to = s.from.Add(d)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ails = append(p.ails, s)
}

// ailed returns what was wrong with the process at any moment between from and to, or "".
func (p *process) ailed(from, to time.Time) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.ails {
		if s.from.Before(to) && (s.to.IsZero() || s.to.After(from)) {
			return s.what
		}
	}
	if p.inOutage(from, to) {
		return "outage"
	}
	return ""
}

// goneBy reports whether the process has died or was shut down before a time.
func (p *process) goneBy(then time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.ails, func(s span) bool { return s.to.IsZero() && s.from.Before(then) })
}

// die makes the process crash. From now on it sends and receives nothing. Its goroutines are ended.
func (p *process) die(what string) {
	if p.dead.Swap(true) {
		return
	}
	p.ail(what, 0)
	for _, way := range p.ways {
		way.Faults().Partition(true)
	}
	p.dying.Go(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		p.end(ctx)
	})
}

// end ends the goroutines of the process.
func (p *process) end(ctx context.Context) {
	_ = p.sched.Shutdown(ctx)
	_ = p.client.Close()
}

// cut cuts the process off from all nodes for d.
func (p *process) cut(what string, d time.Duration) {
	p.ail(what, d+time.Second)
	for _, way := range p.ways {
		way.Faults().Partition(true)
	}
	p.dying.Go(func() {
		time.Sleep(d)
		if p.dead.Load() {
			return
		}
		for _, way := range p.ways {
			way.Faults().Partition(false)
		}
	})
}

// freeze stops the process for d. All messages to and from it wait until then.
func (p *process) freeze(d time.Duration) {
	p.ail("frozen", d+time.Second)
	p.thaw.Store(time.Now().Add(d).UnixNano())
}

// shutDown is the fault of a process that was ended properly.
const shutDown = "shut down"

// redeploy ends the process properly. Runs may take a minute longer.
func (p *process) redeploy() {
	p.ail(shutDown, 0)
	p.dying.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		p.end(ctx)
	})
}

var _ quorum.Node = (*way)(nil)
