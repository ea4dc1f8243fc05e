package lockertest

import (
	"errors"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// A Replica is a process with a scheduler from a Locker.
type Replica struct {
	gocron.Scheduler
	Fleet  *Fleet
	Name   string
	Locker *schedule.Locker
	Client *redlock.Client

	mu      sync.Mutex // guards refused
	refused []error
}

// Replica returns a process with a new client.
func (f *Fleet) Replica(name string, opts ...schedule.LockerOption) *Replica {
	f.Helper()
	return f.ReplicaOn(f.Client(name, 0), name, opts...)
}

// ReplicaOn returns a process that is not started.
func (f *Fleet) ReplicaOn(c *redlock.Client, name string, opts ...schedule.LockerOption) *Replica {
	f.Helper()
	l, err := schedule.NewLocker(c, opts...)
	if err != nil {
		f.Fatal(err)
	}
	s, err := l.NewScheduler(gocron.WithLocation(time.UTC))
	if err != nil {
		f.Fatal(err)
	}
	return &Replica{Scheduler: s, Fleet: f, Name: name, Locker: l, Client: c}
}

// Job adds a job. Its task takes no context, and records the interval in which it started.
func (p *Replica) Job(
	name string, when gocron.JobDefinition, interval, takes time.Duration, opts ...gocron.JobOption,
) gocron.Job {
	p.Fleet.Helper()
	task := func() {
		defer p.Fleet.Record.Begin(ticktest.Run{Job: name, Replica: p.Name,
			At: spec.LastOnGrid(time.Now(), interval)})()
		time.Sleep(takes)
	}
	j, err := p.NewJob(when, gocron.NewTask(task), append(opts, gocron.WithName(name),
		gocron.WithEventListeners(gocron.AfterLockError(func(_ uuid.UUID, _ string, err error) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.refused = append(p.refused, err)
		})))...)
	if err != nil {
		p.Fleet.Fatal(err)
	}
	return j
}

// Refusals returns how many refusals match target.
func (p *Replica) Refusals(target error) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, err := range p.refused {
		if errors.Is(err, target) {
			n++
		}
	}
	return n
}

// Stop shuts the scheduler down.
func (p *Replica) Stop() {
	p.Fleet.Helper()
	if err := p.Shutdown(); err != nil {
		p.Fleet.Errorf("%s: Shutdown: %v", p.Name, err)
	}
}

// Started starts a process with one job, whose runs take 10 s.
func (f *Fleet) Started(
	c *redlock.Client, when gocron.JobDefinition, opts ...gocron.JobOption,
) *Replica {
	p := f.ReplicaOn(c, "plain", schedule.WithMissed(f.OnMissed))
	p.Job("job", when, time.Minute, 10*time.Second, opts...)
	p.Start()
	return p
}

// Refused returns the errors that gocron has passed to AfterLockError.
func (p *Replica) Refused() []error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused
}
