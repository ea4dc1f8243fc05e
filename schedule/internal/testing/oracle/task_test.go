package oracle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A task is the function and the listeners of a job on one replica.
type task struct {
	*version
	replica *replica
	from    verb            // the call that has given it to gocron
	option  context.Context // for gocron.WithContext
	ignored context.Context // an argument that was live when the run started; may be nil
}

// An ending says how a run has ended.
type ending string

const (
	returned    ending = "returned"
	endedEarly  ending = "was ended early"
	interrupted ending = "was interrupted"
	killed      ending = "was killed"
)

var errOfTask = errors.New("the task's error")

// A valueKey finds the value that a program has put into a context.
type valueKey struct{}

func (t task) forGocron() gocron.Task {
	switch t.Signature {
	case withArguments:
		return gocron.NewTask(t.runWithArguments, "text", 1, 2)
	case withoutResult:
		return gocron.NewTask(t.runWithoutResult)
	case ownContext:
		return gocron.NewTask(t.run, context.WithValue(context.Background(), valueKey{}, "argument"))
	case programContext:
		return gocron.NewTask(t.run, t.option)
	case requestContext:
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(time.Second, cancel)
		return gocron.NewTask(t.runDetached, ctx)
	case closure:
		return gocron.NewTask(t.runClosure)
	case bare, bareClosure:
		return gocron.NewTask(t.runBare)
	}
	return gocron.NewTask(t.run)
}

func (t task) runClosure() error                    { return t.run(context.Background()) }
func (t task) runBare()                             { _ = t.runClosure() }
func (t task) runWithoutResult(ctx context.Context) { _ = t.run(ctx) }

func (t task) runDetached(ctx context.Context) error {
	if ctx.Err() == nil {
		t.ignored = ctx
	}
	return t.runClosure()
}

func (s signature) returnsError() bool {
	return s != withoutResult && s != bare && s != bareClosure
}

// obeysGocron reports whether the task ends with gocron's context.
func (s signature) obeysGocron() bool {
	return s == withContext || s == withArguments || s == withoutResult || s == swallowsError
}

func (t task) runWithArguments(ctx context.Context, text string, numbers ...int) (int, error) {
	t.note("gets %s %v", text, numbers)
	return len(numbers), t.run(ctx)
}

// run does the work, and records the run. ctx is the task's parameter, if it has one.
func (t task) run(ctx context.Context) error {
	p := t.replica.program
	if isClosed(t.process.killed) {
		return nil
	}
	t.note("starts, from %s, with the value %v", t.from, ctx.Value(valueKey{}))
	r := run{start: p.now(), version: t.version, started: t.process.lastStart(t.job)}
	if tick, ok := schedule.TickFromContext(ctx); ok {
		r.started.Tick = tick
	}
	startsCanceled := ctx.Err() != nil
	err := t.work(ctx)
	willPanic := err == nil && t.Result == panics
	if t.Signature == swallowsError || !t.Signature.returnsError() {
		err = nil
	}
	r.end = p.now()
	r.err = err
	r.failed = err != nil || willPanic
	r.ending = t.endingOf(ctx, r)
	if startsCanceled && r.ending == endedEarly {
		r.ending = interrupted
	}
	t.replica.record.addRun(r)
	t.note("ends, and its context has the error %v", ctx.Err())
	if willPanic {
		panic("the task's panic")
	}
	return err
}

func (t task) work(ctx context.Context) error {
	switch t.Signature {
	case closure, bareClosure:
		ctx = t.process.ctx
	case withoutCancel:
		ctx = context.WithoutCancel(ctx)
	}
	takes := t.Takes
	inSlowBeat := t.OnlyBeat == 0 || t.replica.program.isInBeat(t.OnlyBeat)
	if t.Overruns > 0 && inSlowBeat {
		takes = t.Overruns
	}
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	case <-t.process.killed:
	}
	if ctx.Err() == nil && t.Result == fails {
		return errOfTask
	}
	return ctx.Err()
}

// endingOf returns the result that a run must get when it ends.
func (t task) endingOf(ctx context.Context, r run) ending {
	optionEnded := t.OwnContext && t.option.Err() != nil
	wentOn := t.Signature == withoutCancel && t.isRemovedAtStopTime() && r.has(t.StopAt)
	isStopTime := t.StopAt != 0 && (wentOn || (r.end-t.StopAt).Abs() < claimTime)
	argumentEnded := t.ignored != nil && t.ignored.Err() != nil
	wasStopped := ctx.Err() != nil || ((optionEnded || argumentEnded) && r.failed)
	switch {
	case isClosed(t.process.killed):
		return killed
	case errors.Is(context.Cause(ctx), redlock.ErrClosed): // a lost lock under RepeatUnfinished
		return interrupted
	case !wasStopped, t.Signature.returnsError() && !r.failed:
		return returned
	case errors.Is(context.Cause(ctx), schedule.ErrRunCanceled), isStopTime:
		return endedEarly
	case t.isEdited.Load() && ctx.Err() != nil && t.Signature != programContext:
		return endedEarly
	}
	return interrupted
}

func (t task) note(format string, args ...any) {
	t.replica.record.addEvent(t.Name, ofRun, fmt.Sprintf(format, args...))
}

func (t task) listeners() gocron.JobOption {
	return gocron.WithEventListeners(
		gocron.BeforeJobRuns(func(_ uuid.UUID, name string) { t.note("BeforeJobRuns %s", name) }),
		gocron.BeforeJobRunsSkipIfBeforeFuncErrors(func(uuid.UUID, string) error {
			if t.replica.program.isInBeat(t.SkipsBeat) {
				t.replica.record.addSkip(t.process)
				return errors.New("the listener's error")
			}
			return nil
		}),
		gocron.AfterJobRuns(func(uuid.UUID, string) { t.afterRun(nil) }),
		gocron.AfterJobRunsWithError(func(_ uuid.UUID, _ string, err error) { t.afterRun(err) }),
		gocron.AfterJobRunsWithPanic(func(_ uuid.UUID, _ string, value any) {
			t.note("AfterJobRunsWithPanic %v", value)
		}),
		gocron.AfterLockError(func(uuid.UUID, string, error) {
			t.replica.record.addEvent(t.Name, ofSkip, "AfterLockError")
		}))
}

func (t task) afterRun(err error) {
	t.note("a listener gets the error %v", err)
	if t.RunsAgain && len(t.replica.record.runsOf(t.job)) == 1 {
		t.note("a listener's RunNow returns %v", t.replica.entry(t.Name).handle.RunNow())
	}
}
