package once

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A Host connects a Job to its Scheduler.
type Host interface {
	// Start calls claim, unless the job's row has changed or the Scheduler is shutting down. It
	// then starts the run, which calls Job.Call and releases the grant's slot. done receives the
	// run's error.
	Start(
		ctx context.Context, claim func(context.Context) (*claim.Grant, error),
	) (done <-chan error, err error)
	// Retire is called an hour after the last tick of a schedule that has ended.
	Retire()
}

// JobConfig describes a job.
type JobConfig struct {
	Host    Host
	Claimer *claim.Claimer
	Ticks   claim.Template
	Spec    spec.Spec     // without an offset
	Delay   time.Duration // the offset of WithSpread
	Since   time.Time     // of the row, or zero
	Added   clock.Reading // when this replica got the job
}

// A Job has a replica's copy of one checkpoint, and moves the stored one. Its methods may be called
// concurrently.
type Job struct {
	driver *Driver
	config JobConfig
	name   string
	alarm  alarm // runs the loop

	mu      sync.Mutex // guards the fields below
	copy    Checkpoint // may be out of date
	loaded  bool
	problem problem
	counted count
}

// NewJob returns a Job whose loop has not started.
func (d *Driver) NewJob(config JobConfig) *Job {
	return &Job{driver: d, config: config, name: config.Claimer.Job}
}

// Start starts the job's loop. It does nothing after Start or Stop, and does not block.
func (j *Job) Start() {
	j.alarm.start(j.driver.config.Claims, j.driver.config.Clock, (&loop{Job: j}).step)
}

// Stop ends the job's loop. It does not block, and a run in progress continues.
func (j *Job) Stop() { j.alarm.stop() }

func (j *Job) now() time.Time { return j.driver.config.Clock.Now() }

func (j *Job) plan() plan {
	d, c := j.driver, &j.config
	return plan{spec: c.Spec, delay: c.Delay, since: c.Since, firstUse: d.firstUseTime(),
		added: later(d.config.Clock.At(c.Added), d.startTime())}
}

// checkpoint returns the copy. Before the first load, it returns the checkpoint of a new job.
func (j *Job) checkpoint() (c Checkpoint, loaded bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.loaded {
		return j.plan().initial(), false
	}
	return j.copy, true
}

func (j *Job) remember(c Checkpoint) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.copy, j.loaded = c, true
}

// load reads the stored checkpoint into the copy.
func (j *Job) load(ctx context.Context) (Checkpoint, error) {
	if err := j.driver.loadFirstUse(ctx); err != nil {
		return Checkpoint{}, err
	}
	known, loaded := j.checkpoint()
	initial := known
	if loaded { // if the checkpoint was deleted, an outdated copy must not bring ticks back
		initial = j.plan().past(j.now())
	}
	c, err := j.driver.loads.ask(ctx, loadRequest{j.name, initial})
	if err != nil {
		return c, err
	}
	if j.remember(c); c.equal(initial) && !c.Next.Equal(known.Next) {
		j.warn("schedule: checkpoint was deleted, and starts again now; backfill ticks that are missing",
			"last_known", known.Done)
	}
	return c, nil
}

// move replaces the checkpoint without running a tick.
func (j *Job) move(ctx context.Context, from, to Checkpoint) error {
	err := callStore(ctx, func(ctx context.Context) error {
		return j.driver.config.Store.Advance(ctx, j.name, from, to,
			func(context.Context) error { return nil })
	})
	if err == nil {
		j.remember(to)
	}
	return err
}

func (j *Job) warn(message string, attrs ...any) {
	j.driver.config.Logger.Warn(message, append([]any{"job", safetext.Text(j.name)}, attrs...)...)
}

// Skip gives up the ticks through a time. It blocks for two calls of the Store, or until ctx ends.
func (j *Job) Skip(ctx context.Context, through time.Time) error {
	defer j.alarm.ring()
	c, err := j.load(ctx)
	p := j.plan()
	if err != nil || p.oldest(c).After(through) {
		return err
	}
	if err := j.move(ctx, c, p.past(through)); err != nil {
		return fmt.Errorf("%w (if a run is in progress, cancel it; calling Skip again is safe)", err)
	}
	j.warn("schedule: owed ticks were skipped", "first", p.oldest(c), "through", through.UTC())
	return nil
}

// A Run is a run that this replica has claimed.
type Run struct {
	At            time.Time
	Manual, Rerun bool
	// Work is the job's function. The job is done through previous.
	Work func(ctx context.Context, previous time.Time) error
}

// Call calls r.Work in a transaction that moves the checkpoint to the run's tick. It returns nil
// only if that tick has committed.
func (j *Job) Call(ctx context.Context, r Run) error {
	if r.Manual || r.Rerun {
		defer j.alarm.ring()
		if _, err := j.load(ctx); err != nil {
			return err
		}
	}
	from, _ := j.checkpoint()
	for retried := false; ; retried = true {
		called, err := j.commit(ctx, from, r)
		if err == nil {
			return nil
		}
		stored, loadErr := j.load(ctx)
		switch {
		case loadErr == nil && stored.Done.Equal(r.At):
			if called { // the answer to COMMIT was lost, or the job has committed by itself
				j.warn("schedule: tick has committed in spite of an error, and is not repeated",
					"at", r.At, "error", safetext.ShortError(err))
			}
			return nil
		case loadErr != nil, called, retried, stored.equal(from):
			return err
		}
		from = stored // the copy was out of date
	}
}

// commit makes one transaction for a run, and reports whether r.Work was called.
func (j *Job) commit(ctx context.Context, from Checkpoint, r Run) (called bool, err error) {
	p := j.plan()
	if oldest := p.oldest(from); !p.allows(from, r.At, r.Manual) {
		if oldest.After(r.At) {
			return false, errors.New("schedule: not run: the job's checkpoint has passed this tick")
		}
		return false, fmt.Errorf("schedule: not run: the tick at %s must first commit, or be skipped",
			oldest.Format(claim.TimeLayout))
	}
	to := p.through(r.At)
	called, err = transact(ctx, j.driver.config.Store, j.name, from, to,
		func(ctx context.Context) error { return r.Work(ctx, from.Done) })
	if err != nil {
		return called, err
	}
	j.remember(to)
	if p.due(from.Next).Before(p.since) {
		j.warn("schedule: owed ticks before the row's Since were dropped",
			"first", from.Next, "since", p.since)
	}
	return true, nil
}
