package wrapper_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// awaitEnd returns a task that waits for the end of its context, and then returns err.
func awaitEnd(err error) gocron.Task {
	return gocron.NewTask(func(ctx context.Context) error {
		<-ctx.Done()
		return err
	})
}

func TestANilErrorAfterAStopIsLogged(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		_, err := a.NewJob(lockertest.EveryMinute(), awaitEnd(nil), gocron.WithName("stopped"))
		f.Must(err)
		_, err = a.NewJob(lockertest.EveryMinute(), awaitEnd(context.Canceled), gocron.WithName("honest"))
		f.Must(err)
		job, err := a.NewJob(lockertest.EveryMinute(), awaitEnd(nil), gocron.WithName("removed"))
		f.Must(err)
		f.UntilMinute(1.2)
		f.Must(a.RemoveJob(job.ID()))
		f.UntilMinute(1.4)
		f.Must(a.Shutdown())
		lines := a.log.Lines("returned nil")
		if len(lines) != 1 || !strings.Contains(lines[0], "level=INFO") ||
			!strings.Contains(lines[0], "job=stopped") {
			f.Errorf("got %q, want one line at level Info, about the job stopped", lines)
		}
	})
}

func TestTheReportAndTheRepeatOfACrashedRunSayInterrupted(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		a.Job("plain", everyFiveMinutes(), time.Second, time.Minute)
		a.Job("repeated", everyFiveMinutes(), time.Second, time.Minute, schedule.RepeatUnfinished(true))
		f.UntilMinute(5.1)
		b := f.program("b")
		b.Job("plain", everyFiveMinutes(), time.Second, 0)
		b.Job("repeated", everyFiveMinutes(), time.Second, 0, schedule.RepeatUnfinished(true))
		f.Cut(a.Client)
		f.UntilMinute(7)
		if missed := f.Missed(); len(missed) != 1 ||
			!strings.Contains(missed[0].Err.Error(), "interrupted") {
			f.Errorf("got the reports %v, want one of an interrupted run", missed)
		}
		if lines := b.log.Lines("repeating"); len(lines) != 1 ||
			!strings.Contains(lines[0], "interrupted") {
			f.Errorf("got %q, want one repeat of an interrupted run", lines)
		}
	})
}
