package schedule

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
)

// A fleet has some replicas of one service, with nodes in memory.
type fleet struct {
	*testing.T
	nodes  *redlocktest.Quorum
	record ticktest.Record
	began  time.Time
	ended  time.Time // of the period in which ticks have to run; zero: now
	missed events    // calls of Observer.Missed

	mu      sync.Mutex // guards skipped
	skipped []TickEvent
}

func newFleet(t *testing.T, nodes int) *fleet {
	t.Helper()
	f := &fleet{T: t, nodes: redlocktest.Start(t, nodes), began: time.Now()}
	for _, n := range f.nodes.Nodes() {
		n.Delay(time.Millisecond)
	}
	return f
}

// client makes the client of a process whose wall clock is ahead by that much.
func (f *fleet) client(name string, ahead time.Duration) *redlock.Client {
	f.Helper()
	c, err := f.nodes.Client(redlock.Config{Identity: name})
	if err != nil {
		f.Fatal(err)
	}
	f.nodes.StepClock(c, ahead)
	return c
}

// clientOn is like client, but for these nodes. The client has its own links to them.
func clientOn(t *testing.T, nodes ...*fakenode.Node) *redlock.Client {
	t.Helper()
	var links []quorum.Node
	for _, n := range nodes {
		links = append(links, n.Link())
	}
	made, err := bridge.NewClient(redlock.Config{Logger: slog.New(slog.DiscardHandler)}, links,
		clock.System{})
	if err != nil {
		t.Fatal(err)
	}
	return made.(*redlock.Client)
}

// A replica is one process of the service.
type replica struct {
	*Scheduler
	fleet  *fleet
	name   string
	client *redlock.Client
}

// replica makes a replica whose clock is ahead by that much. It is not started.
func (f *fleet) replica(name string, ahead time.Duration, opts ...Option) *replica {
	f.Helper()
	c := f.client(name, ahead)
	opts = append([]Option{WithLogger(slog.New(slog.DiscardHandler)),
		WithObserver(&Observer{Skipped: f.skip, Missed: f.missed.add})}, opts...)
	s, err := New(c, opts...)
	if err != nil {
		f.Fatal(err)
	}
	return &replica{Scheduler: s, fleet: f, name: name, client: c}
}

func (f *fleet) skip(e TickEvent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.skipped = append(f.skipped, e)
}

// events are the calls to an Observer.
type events struct {
	mu   sync.Mutex // guards told
	told []TickEvent
}

func (e *events) add(event TickEvent) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.told = append(e.told, event)
}

func (e *events) all() []TickEvent {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.told
}

// skips returns the ticks that some replica did not run for a reason that matches target.
func (f *fleet) skips(target error) (events []TickEvent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.skipped {
		if errors.Is(e.Err, target) {
			events = append(events, e)
		}
	}
	return events
}

// job adds a job whose runs take that long, and end with their context.
func (r *replica) job(
	name string, when gocron.JobDefinition, takes time.Duration, opts ...JobOption,
) gocron.Job {
	r.fleet.Helper()
	j, err := r.Add(name, when, r.records(takes), opts...)
	if err != nil {
		r.fleet.Fatal(err)
	}
	return j
}

// records makes a run that records its tick.
func (r *replica) records(takes time.Duration) func(context.Context, Tick) error {
	return func(ctx context.Context, tick Tick) error {
		defer r.fleet.record.Begin(ticktest.Run{Job: tick.Job, At: tick.At, Token: tick.Token,
			Replica: r.name, Manual: tick.Manual, Missed: tick.Missed})()
		if takes == 0 {
			return nil
		}
		timer := time.NewTimer(takes)
		defer timer.Stop()
		select {
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// stop shuts the replica down, its runs included.
func (r *replica) stop() {
	r.fleet.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := r.Shutdown(ctx); err != nil {
		r.fleet.Errorf("%s: Shutdown: %v", r.name, err)
	}
}

// cut cuts the replica off from all nodes, or ends that.
func (r *replica) cut() {
	for _, n := range r.fleet.nodes.Nodes() {
		n.Cut(r.client)
	}
}

func (r *replica) heal() {
	for _, n := range r.fleet.nodes.Nodes() {
		n.Heal(r.client)
	}
}

// everySecond is the shortest cron.
func everySecond() gocron.JobDefinition { return gocron.CronJob("* * * * * *", true) }

// due returns the multiples of an interval since the fleet began, until it was stopped.
func (f *fleet) due(interval time.Duration) []time.Time {
	ended := f.ended
	if ended.IsZero() {
		ended = time.Now()
	}
	return ticktest.Every(interval, f.began, ended)
}

// stop shuts all replicas down.
func (f *fleet) stop(all []*replica) {
	f.Helper()
	f.ended = time.Now()
	var stopped sync.WaitGroup
	for _, r := range all {
		stopped.Go(r.stop)
	}
	stopped.Wait()
}

// check checks what must always be true.
func (f *fleet) check() {
	f.Helper()
	f.record.Once(f)
	f.record.Ordered(f)
}

// claimer makes a claimer for a process without a scheduler.
func (f *fleet) claimer(name string, job string) *claim.Claimer {
	f.Helper()
	access := bridge.Open(f.client(name, 0))
	return &claim.Claimer{Access: access, Job: job, Window: claim.NewWindow(access.NodeTimeout),
		Now: func() time.Time { return access.Clock.Now().Time() }}
}

// tickAt returns a tick of a job that runs every minute.
func tickAt(at time.Time) claim.Tick { return claim.NewTick(at, at.Add(time.Minute), 0) }

const second = time.Second

// taken lists the errors that a claim matches if another replica has the tick.
var taken = []error{ErrTickTaken, redlock.ErrHeld}

// wantIs fails the test unless the error matches all of the first errors and none of the others.
func wantIs(t *testing.T, err error, matches []error, not ...error) {
	t.Helper()
	for _, target := range matches {
		if !errors.Is(err, target) {
			t.Errorf("got %v, want an error that matches %q", err, target)
		}
	}
	for _, target := range not {
		if errors.Is(err, target) {
			t.Errorf("got %v, want an error that does not match %q", err, target)
		}
	}
	if err != nil {
		var round *redlock.RoundError
		if !errors.As(err, &round) {
			t.Errorf("got %v, want a RoundError inside", err)
		}
	}
}

func names(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint("replica-", i))
	}
	return all
}
