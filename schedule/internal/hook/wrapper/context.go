package wrapper

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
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
	a := &attachment{scope: shared, run: run.Context()}
	stop := context.AfterFunc(run.Context(), a.followRun)
	return context.WithValue(clock.WithCheck(shared, a.followRun), runs.TickKey{}, run.Tick), func() {
		stop()
		a.mu.Lock()
		defer a.mu.Unlock()
		a.run = nil
		s.spare.Store(shared)
	}
}

// An attachment ends a scope with the context of a run, until the run's task has returned.
type attachment struct {
	scope *scope
	mu    sync.Mutex      // guards run
	run   context.Context // nil once the task has returned
}

// followRun ends the scope if the run's context has ended. That check reads the clocks, so a
// process that has stalled sees the loss of its lock at once.
func (a *attachment) followRun() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.run != nil && a.run.Err() != nil {
		<-a.run.Done() // another goroutine may still be passing the cause on
		a.scope.cancel(context.Cause(a.run))
	}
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
