package wrapper_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

const droppedWarning = "one-time job dropped"

// programWithoutASlot returns a program whose only slot is in use for its first ten minutes.
func (f *fleet) programWithoutASlot() *program {
	p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
	_, err := p.NewJob(immediately(), gocron.NewTask(func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-time.After(10 * time.Minute):
		}
		return nil
	}), gocron.WithName("slow"))
	f.Must(err)
	f.SleepUntil(time.Second)
	return p
}

// The program's context ends at 00:02, and Shutdown follows at 00:04.
func TestShutdownNamesAOneTimeJobThatItDrops(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		at         time.Duration
		hasContext bool
	}{
		"queued":                       {at: time.Minute},
		"ahead":                        {at: time.Hour},
		"queued when its context ends": {at: time.Minute, hasContext: true},
		"due after its context ends":   {at: 3 * time.Minute, hasContext: true},
		"ahead, and its context ends":  {at: time.Hour, hasContext: true},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.programWithoutASlot()
				process, exit := context.WithCancel(f.Context())
				var opts []gocron.JobOption
				if c.hasContext {
					opts = append(opts, gocron.WithContext(process))
				}
				p.add(f.oneTimeAt(c.at), 0, opts...)
				f.UntilMinute(2)
				exit()
				f.UntilMinute(4)
				f.Must(p.Shutdown())
				p.wantOnly(droppedWarning, "job=job")
			})
		})
	}
}

func TestShutdownNamesAOneTimeJobWhoseClaimItCancels(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(f.oneTimeAt(time.Minute), 0)
		for _, node := range f.Nodes.Nodes() {
			node.Delay(40 * time.Millisecond)
		}
		f.SleepUntil(time.Minute + 10*time.Millisecond)
		f.Must(p.Shutdown())
		p.wantWarning("before Redis had decided its claim")
	})
}

func TestShutdownNamesNoOneTimeJobThatIsDoneOrComesBack(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		s, err := p.Locker.NewScheduler(gocron.WithLocation(time.UTC))
		f.Must(err)
		add := func(name string, at time.Duration, opts ...gocron.JobOption) gocron.Job {
			job, err := s.NewJob(f.oneTimeAt(at), emptyTask(), append(opts, gocron.WithName(name))...)
			f.Must(err)
			return job
		}
		add("at each boot", time.Hour)
		s.Start()
		add("done", time.Minute)
		add("local", time.Hour, gocron.WithDisabledDistributedJobLocker(true))
		f.Must(s.RemoveJob(add("removed", time.Hour).ID()))
		f.UntilMinute(2)
		f.Must(s.Shutdown())
		p.wantNoWarning()
	})
}

func TestTheLogNamesAQueuedRunNowWhoseJobIsRemoved(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.programWithoutASlot()
		job := p.add(gocron.DurationJob(time.Hour), 0)
		f.Must(job.RunNow())
		f.Must(p.RemoveJob(job.ID()))
		f.UntilMinute(1)
		p.wantOnly("WARN", "RunNow: the job was removed")
	})
}

// RemoveJob returns before gocron has removed the job.
func TestRunNowJustAfterRemoveJobFailsAndLogsNothing(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		for range 20 {
			job := p.add(gocron.DurationJob(time.Hour), 0)
			f.Must(p.RemoveJob(job.ID()))
			if err := job.RunNow(); !errors.Is(err, gocron.ErrJobNotFound) {
				f.Fatalf("got %v, want ErrJobNotFound", err)
			}
		}
		p.wantNoWarning()
	})
}
