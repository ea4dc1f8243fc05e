package wrapper

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/runs"
)

// A scope is a child of the context that gocron has for a job.
type scope struct {
	context.Context
	cancel context.CancelCauseFunc
}

// scopes makes the contexts of one job's tasks. In gocron, such a context outlives its task, and
// programs start goroutines with it. So the end of a run must not cancel it. A new scope for each
// run would then pile up in gocron's context, so runs share one until it has ended.
type scopes struct{ spare atomic.Pointer[scope] }

// attach returns the context for the task of a run. Call detach when the task has returned.
func (s *scopes) attach(jobCtx context.Context, run *runs.Task) (_ context.Context, detach func()) {
	shared := s.spare.Swap(nil)
	if shared == nil || shared.Err() != nil || jobCtx.Err() != nil {
		ctx, cancel := context.WithCancelCause(jobCtx)
		shared = &scope{ctx, cancel}
	}
	c := &taskContext{scope: shared, run: run.Context()}
	stop := context.AfterFunc(run.Context(), c.followRun)
	return context.WithValue(c, runs.TickKey{}, run.Tick), func() {
		stop()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.run = nil
		s.spare.Store(shared)
	}
}

// A taskContext ends with gocron's context. While the task runs, it also ends with that of the run.
type taskContext struct {
	*scope
	mu  sync.Mutex      // guards run
	run context.Context // nil once the task has returned
}

// followRun ends the scope if the run's context has ended. That check reads the clocks, so a
// process that has stalled sees the loss of its lock at once.
func (c *taskContext) followRun() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.run != nil && c.run.Err() != nil {
		<-c.run.Done() // another goroutine may still be passing the cause on
		c.cancel(context.Cause(c.run))
	}
}

// Err implements context.Context.
func (c *taskContext) Err() error {
	c.followRun()
	return c.scope.Err()
}

// Done implements context.Context.
func (c *taskContext) Done() <-chan struct{} {
	c.followRun()
	return c.scope.Done()
}

// hideTicks keeps a job from inheriting the tick of the task that adds it. That tick's key would
// make all runs of the job look like one.
func (p *jobPlan) hideTicks() {
	if hasTick(p.Context) {
		p.options = append(p.options, gocron.WithContext(withoutTick(p.Context)))
	}
	if hasTick(p.Task.OwnContext) {
		p.Task.ReplaceContext(withoutTick(p.Task.OwnContext))
	}
}

func hasTick(ctx context.Context) bool { return ctx != nil && ctx.Value(runs.TickKey{}) != nil }

func withoutTick(ctx context.Context) context.Context {
	return context.WithValue(ctx, runs.TickKey{}, nil)
}
