package oracle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
)

// A task is the function and the listeners of a job on one replica.
type task struct {
	job
	replica *replica
	version verb // the call that has given it to gocron
}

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
	case bare:
		return gocron.NewTask(t.runBare)
	}
	return gocron.NewTask(t.run)
}

func (t task) runBare()                             { _ = t.run(context.Background()) }
func (t task) runWithoutResult(ctx context.Context) { _ = t.run(ctx) }

func (t task) runWithArguments(ctx context.Context, text string, numbers ...int) (int, error) {
	t.note("gets %s %v", text, numbers)
	return len(numbers), t.run(ctx)
}

func (t task) run(ctx context.Context) error {
	p := t.replica.program
	t.note("starts, from %s, with the value %v", t.version, ctx.Value(valueKey{}))
	takes, start := t.Takes, p.now()
	inSlowBeat := t.OnlyBeat == 0 || p.isInBeat(t.OnlyBeat)
	if t.Overruns > 0 && inSlowBeat {
		takes = t.Overruns
	}
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	t.replica.record.addRun(run{job: t.Name, start: start, end: p.now(), canceled: ctx.Err() != nil})
	t.note("ends, and its context has the error %v", ctx.Err())
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case t.Result == fails:
		return errors.New("the task's error")
	case t.Result == panics:
		panic("the task's panic")
	}
	return nil
}

func (t task) note(format string, args ...any) {
	t.replica.record.addEvent(t.Name, ofRun, fmt.Sprintf(format, args...))
}

func (t task) listeners() gocron.JobOption {
	return gocron.WithEventListeners(
		gocron.BeforeJobRuns(func(_ uuid.UUID, name string) { t.note("BeforeJobRuns %s", name) }),
		gocron.BeforeJobRunsSkipIfBeforeFuncErrors(func(uuid.UUID, string) error {
			if t.replica.program.isInBeat(t.SkipsBeat) {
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
