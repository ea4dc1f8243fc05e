package schedule

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/redlock"
)

// execute runs a granted tick and gives back what it held, however the run ends. It runs on a
// goroutine that is the run's own: run may end it.
func (j *job) execute(g *grant, done chan<- error) {
	s := j.scheduler
	tick := Tick{Job: j.name, At: g.at, Attempt: g.earlier + 1, Token: g.fencing, Manual: g.manual,
		Missed: g.missed}
	event := TickEvent{Tick: tick, Votes: g.votes, Claim: g.took, Late: s.clock.Now().Sub(g.at)}
	ctx, cancel := s.runContext(g.lock)
	if g.repeats { // if it is interrupted and the nodes forget it, only this replica can tell
		j.sight.doubt(g.at)
	}
	j.active.Add(1)
	s.underWay.begin(j.name)
	began := time.Now()
	event.Err = errExited
	var stack []byte
	defer func() {
		if v := recover(); v != nil {
			event.Err = errors.New("schedule: run panicked: " + safetext.Text(fmt.Sprint(v)))
			stack = debug.Stack()
		}
		event.Took = time.Since(began)
		returned, interrupted := event.Err, event.Err != nil && ctx.Err() != nil
		if err := lossOf(g.lock); err != nil && !errors.Is(event.Err, err) {
			event.Err = errors.Join(event.Err, err)
		}
		if at := g.at.Add(event.Late); !g.repeats {
			g.ended(outcomeOf(event.Err), at, event.Took, event.Err)
		} else if !interrupted {
			j.sight.trust(g.at)
			s.confirmEnd(ctx, g.end(outcomeOf(returned), at, event.Took, returned))
		}
		cancel()
		j.active.Add(-1)
		s.underWay.end(j.name)
		j.unlock(g.lock)
		j.freed()
		j.ended(event, stack)
		s.running.leave()
		done <- event.Err
	}()
	started := event
	started.Err = nil
	s.observer.started(started)
	if g.repeats && ctx.Err() != nil { // this process stood still, and the next attempt may be under way
		event.Err = context.Cause(ctx)
		return
	}
	event.Err = usable(j.run(ctx, tick))
}

func outcomeOf(err error) string {
	if err != nil {
		return script.OutcomeFail
	}
	return script.OutcomeOK
}

// unlock frees the run lock. If too few nodes answer, it is freed in the background. A loss of the
// lock has already been reported.
func (j *job) unlock(lock *redlock.Lock) {
	if lock == nil {
		return
	}
	if err := lock.Unlock(context.Background()); errors.Is(err, redlock.ErrNoQuorum) {
		j.scheduler.skips.unfreed.add(j.name, time.Now(), err)
	}
}

// lossOf returns why a run lock ended before it was freed, or nil if it did not.
func lossOf(lock *redlock.Lock) error {
	if lock == nil {
		return nil
	}
	return context.Cause(lock.Context())
}

// runContext makes the context of a run. It ends when the run lock is lost, and at the end of
// Shutdown.
func (s *Scheduler) runContext(lock *redlock.Lock) (context.Context, context.CancelFunc) {
	if lock == nil {
		return context.WithCancel(s.runs)
	}
	held := lock.Context()
	ctx, cancel := context.WithCancelCause(held)
	stop := context.AfterFunc(s.runs, func() { cancel(context.Cause(s.runs)) })
	return &runContext{Context: ctx, held: held}, func() { stop(); cancel(nil) }
}

// A runContext ends with its run lock. When it is asked, it asks the lock, which reads the clocks.
// So a process that was frozen for too long sees the loss at its first look.
type runContext struct {
	context.Context
	held context.Context
}

// Err is for context.Context.
func (c *runContext) Err() error {
	if err := c.held.Err(); err != nil {
		return err
	}
	return c.Context.Err()
}

// Done is for context.Context.
func (c *runContext) Done() <-chan struct{} {
	_ = c.held.Err()
	return c.Context.Done()
}
