package wrapper

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/ticklog"
)

const (
	// maxDrainDelay is how long a draining replica leaves a tick to the others.
	maxDrainDelay = 15 * time.Second
	// shortDrainDelay is for jobs that no other replica may have; see drainDelayOf.
	shortDrainDelay = time.Second
	// maxDrainTime is how long it leaves late runs to them. Unlike a tick, those can wait.
	maxDrainTime = 5 * time.Minute
)

// A wrappedTask takes the place of the user's task in gocron.
type wrappedTask struct {
	plan    *jobPlan
	log     *ticklog.Log
	adviser *ticklog.Adviser

	// calls passes each run from Lock to the task. It holds only one, so that each receives its own.
	calls   chan *call
	current atomic.Pointer[call] // from Lock to the end of Unlock
	scopes  scopes

	// ignoresArgument says that the task works although its context argument has ended.
	ignoresArgument atomic.Bool
	firstDeclined   atomic.Pointer[time.Time] // see declinesLateRuns
}

// A call is one run, from gocron's Lock to its Unlock.
type call struct {
	run    *runs.Task
	jobCtx context.Context // gocron's
	ending runs.Ending
	called bool

	afterListeners func() // see prepare

	returned atomic.Bool // only listeners are left to run
	edited   atomic.Bool // Update or RemoveJob has ended jobCtx
}

func newWrappedTask(plan *jobPlan, log *ticklog.Log, adviser *ticklog.Adviser) *wrappedTask {
	return &wrappedTask{plan: plan, log: log, adviser: adviser, calls: make(chan *call, 1)}
}

// prepare passes a run to the task that gocron is about to call. Call finish in Unlock.
// afterListeners is called once the listeners that precede the task have returned.
func (w *wrappedTask) prepare(
	jobCtx context.Context, run *runs.Task, afterListeners func(),
) (finish func()) {
	c := &call{run: run, jobCtx: jobCtx, ending: runs.Unknown, afterListeners: afterListeners}
	w.current.Store(c)
	w.calls <- c
	return func() {
		if !c.called { // a listener has skipped the run
			<-w.calls
			c.afterListeners()
		}
		run.Finish(c.ending)
		w.current.CompareAndSwap(c, nil)
	}
}

// run is the task that gocron has. gocron gets the error or the panic of the user's task unchanged.
func (w *wrappedTask) run() (result error) {
	c := <-w.calls
	c.called = true
	c.afterListeners()
	ctx, detach := w.contextFor(c)
	facts := w.factsAtStart(c)
	defer func() {
		panicked := recover()
		c.run.NotePanic(panicked)
		c.run.Err = cmp.Or(c.run.Err, w.lockError(ctx, c))
		facts = w.factsAtEnd(ctx, c, facts)
		c.ending = facts.ending()
		if facts.succeedsAfterStop() {
			w.log.SucceededAfterStop(w.plan.Name, c.run.Tick.At)
		}
		detach()
		c.returned.Store(true)
		if facts.staleArgument {
			w.ignoresArgument.Store(c.run.Err == nil)
		}
		if panicked != nil {
			panic(panicked)
		}
	}()
	c.run.Call(func() error {
		facts.began = true
		result = w.plan.Task.Call(ctx)
		return failureOf(result)
	})
	return cmp.Or(result, c.run.Err)
}

// failureOf returns a task's error, or nil for a nil pointer of an error type.
func failureOf(err error) error {
	if v := reflect.ValueOf(err); v.Kind() == reflect.Pointer && v.IsNil() {
		return nil
	}
	return runs.SafeError(err)
}

// lockError returns the loss of the run lock if that has ended the task's context, and otherwise
// nil. Such a run is repeated even after a nil error: a loop that only logs the errors of its items
// has then done half of its work, and without RepeatUnfinished it would have done all.
//
// The client's Close also takes the lock away. The scheduler's Shutdown does not.
func (w *wrappedTask) lockError(ctx context.Context, c *call) error {
	cause := context.Cause(ctx)
	closed := errors.Is(cause, redlock.ErrClosed) && !errors.Is(cause, runs.ErrShutDown)
	lockEnded := closed || errors.Is(cause, redlock.ErrLost)
	if w.plan.Task.GetsContext && c.run.Repeatable() && lockEnded {
		return cause
	}
	return nil
}

// contextFor returns the context that the task is given, or one that never ends if it takes none.
// Call detach when the task has returned.
func (w *wrappedTask) contextFor(c *call) (_ context.Context, detach func()) {
	if w.plan.Task.GetsContext {
		return w.scopes.attach(c.jobCtx, c.run)
	}
	stop := context.AfterFunc(c.run.Context(), func() {
		if c.run.Canceled() {
			w.adviser.Warn("schedule: Cancel cannot stop this task", w.plan.Name, "give the task a"+
				" context.Context as its first parameter, and pass no argument for it")
		}
	})
	return cmp.Or(w.plan.Task.OwnContext, context.Background()), func() { stop() }
}

// factsAtStart begins the facts of a call, and warns of a context that has already ended.
func (w *wrappedTask) factsAtStart(c *call) callFacts {
	seesJobEnd := w.plan.Task.GetsContext && c.jobCtx.Err() != nil
	f := callFacts{hasErrorResult: w.plan.Task.ReturnsError, staleArgument: w.argumentHasEnded(),
		startsCanceled: seesJobEnd || w.plan.contextErr() != nil}
	if f.startsCanceled {
		w.log.StartsCanceled(w.plan.Name, c.run.Tick.At)
	}
	if w.drainDelay() > 0 {
		w.adviser.Warn("schedule: task starts although its context argument has ended", w.plan.Name,
			"no other replica took the run: cancel that context only at exit, or pass"+
				" context.WithoutCancel")
	}
	return f
}

// factsAtEnd completes the facts of a call. ctx is that of contextFor.
func (w *wrappedTask) factsAtEnd(ctx context.Context, c *call, f callFacts) callFacts {
	f.failed = c.run.Err != nil
	f.contextEnded = ctx.Err() != nil
	if f.staleArgument { // a replica that drains for long must not use up a repeat
		obeyed := errors.Is(c.run.Err, ctx.Err()) || errors.Is(c.run.Err, context.Cause(ctx))
		f.contextEnded = c.run.Repeatable() && obeyed
	}
	f.programEnded = w.plan.contextErr() != nil
	f.canceled = c.run.Canceled()
	f.edited = c.edited.Load() && w.plan.Task.GetsContext && w.lockError(ctx, c) == nil
	return f
}

// jobRemoved is called just before gocron ends the job's context in Update or RemoveJob.
func (w *wrappedTask) jobRemoved() {
	if c := w.current.Load(); c != nil && c.jobCtx.Err() == nil {
		c.edited.Store(true)
	}
}

// isInListeners reports whether a run holds the run lock although its task has returned.
func (w *wrappedTask) isInListeners() bool {
	c := w.current.Load()
	return c != nil && c.returned.Load()
}

// started is called when the job starts. An argument that has ended by then shows no shutdown.
func (w *wrappedTask) started() { w.ignoresArgument.Store(w.argumentHasEnded()) }

func (w *wrappedTask) argumentHasEnded() bool {
	return w.plan.Task.OwnContext != nil && w.plan.Task.OwnContext.Err() != nil
}

// drainDelay returns how long to leave a run to other replicas, because the program has ended the
// task's context argument and may be about to exit. The run is not refused: the context may have
// ended on all replicas, as that of a startup does, and the task may not care.
func (w *wrappedTask) drainDelay() time.Duration {
	if w.argumentHasEnded() && !w.ignoresArgument.Load() {
		return w.plan.drainDelay
	}
	return 0
}

// drainDelayOf returns the length of that delay for a new job. A one-time job often has the
// context of a request, and then no other replica has the job. One from before Start keeps the long
// delay if it can be waiting in another replica's queue.
func (s *lockedScheduler) drainDelayOf(p *jobPlan) time.Duration {
	if p.isOneTime() && (s.wasStarted.Load() || !s.traits.Queues) {
		return shortDrainDelay
	}
	return maxDrainDelay
}

// declinesLateRuns reports whether to leave repeats and catch-up runs to a replica that is not
// draining, such as this one's successor.
func (w *wrappedTask) declinesLateRuns() bool {
	if w.drainDelay() == 0 {
		return false
	}
	w.firstDeclined.CompareAndSwap(nil, new(time.Now()))
	return time.Since(*w.firstDeclined.Load()) < maxDrainTime
}
