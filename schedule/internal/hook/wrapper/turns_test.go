package wrapper_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// slowToCancel returns a task that ends a second after its context.
func slowToCancel() gocron.Task {
	return gocron.NewTask(func(ctx context.Context) {
		<-ctx.Done()
		time.Sleep(time.Second)
	})
}

func TestRunAtTheStartFollowsARunThatAnUpdateCancels(t *testing.T) {
	t.Parallel()
	for mode, option := range map[string]gocron.JobOption{
		"default":             gocron.WithTags(),
		"LimitModeReschedule": gocron.WithSingletonMode(gocron.LimitModeReschedule),
		"LimitModeWait":       gocron.WithSingletonMode(gocron.LimitModeWait),
	} {
		for _, canceled := range []string{"run at the start", "tick", "RunNow"} {
			t.Run(mode+"/"+canceled, func(t *testing.T) {
				withFleet(t, func(f *fleet) {
					f.UntilMinute(1)
					p := f.program("a")
					when := lockertest.EveryHour()
					opts := []gocron.JobOption{gocron.WithName("job"), option}
					switch canceled {
					case "run at the start":
						opts = append(opts, atStart())
					case "tick":
						when = gocron.CronJob("2 * * * *", false)
					}
					job, err := p.NewJob(when, slowToCancel(), opts...)
					f.Must(err)
					if canceled == "RunNow" {
						f.Must(job.RunNow())
					}
					f.UntilMinute(3)
					p.add(lockertest.EveryHour(), 0, atStart(), option, gocron.WithIdentifier(job.ID()))
					f.UntilMinute(4)
					f.WantRunsAfter(0, 181*time.Second)
					p.wantNoWarning()
				})
			})
		}
	}
}

// retryAfter adds a one-time job whose task adds a retry under its own name, due a second later,
// and then goes on for the given time.
func (p *program) retryAfter(when gocron.JobDefinition, goesOn time.Duration) {
	_, err := p.NewJob(when, gocron.NewTask(func() {
		p.add(gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(time.Now().Add(time.Second))), 0)
		time.Sleep(goesOn)
	}), gocron.WithName("job"))
	p.Fleet.Must(err)
}

func TestTimedRetryWaitsForTheRunThatAddsIt(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"timed", "immediate"} {
		t.Run(first, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				when := f.oneTimeAt(time.Minute)
				if first == "immediate" {
					when = immediately()
					f.UntilMinute(1)
				}
				p.retryAfter(when, 5*time.Second)
				f.UntilMinute(70)
				f.WantRunsAfter(0, 65*time.Second)
				f.WantReports()
				p.wantNoWarning()
				p.wantNothingLeft()
			})
		})
	}
}

func TestTimedRetryIsSkippedBeforeItsGraceExpires(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.retryAfter(f.oneTimeAt(time.Minute), time.Minute)
		f.UntilMinute(70)
		f.WantRunsAfter(0)
		f.WantReports()
		p.wantWarning("skipped")
		p.wantNothingLeft()
	})
}

func TestTimedRetryThatIsStoppedWhileItWaitsIsLogged(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.retryAfter(f.oneTimeAt(time.Minute), 8*time.Second)
		f.UntilMinute(1.05)
		for _, j := range p.Jobs() {
			if running, _ := j.IsRunning(); !running {
				f.Must(p.RemoveJob(j.ID()))
			}
		}
		f.UntilMinute(3)
		f.WantRunsAfter(0)
		p.wantWarning("stopped, updated or removed")
	})
}

func TestLimitedRunAtTheStartWaitsForOtherReplicas(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		var all []*program
		for _, name := range lockertest.Names(2) {
			p := f.program(name)
			p.add(gocron.DurationJob(10*time.Minute), 5*time.Second, atStart(), gocron.WithLimitedRuns(1))
			all = append(all, p)
			time.Sleep(time.Second)
		}
		f.UntilMinute(30)
		f.WantRunsAfter(0, time.Minute, 65*time.Second)
		f.WantReports()
		for _, p := range all {
			p.wantOnly("WARN", "WithLimitedRuns counts on each replica")
			p.wantNothingLeft()
		}
	})
}
