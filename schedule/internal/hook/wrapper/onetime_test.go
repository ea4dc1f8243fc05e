package wrapper_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

func TestOnlyAOneTimeJobThatMayComeFromARequestHasAShortDrainDelay(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		s, err := p.Locker.NewScheduler(gocron.WithLocation(time.UTC),
			gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
		f.Must(err)
		ctx, cancel := context.WithCancel(f.Context())
		add := func(name string, when gocron.JobDefinition, opts ...gocron.JobOption) {
			_, err := s.NewJob(when, gocron.NewTask(p.work, ctx), append(opts, gocron.WithName(name))...)
			f.Must(err)
		}
		add("at the boot", f.oneTimeAt(time.Minute))
		s.Start()
		add("one time", f.oneTimeAt(2*time.Minute))
		add("one run", gocron.DurationJob(3*time.Minute), gocron.WithLimitedRuns(1))
		cancel()
		f.UntilMinute(4)
		f.Must(s.Shutdown())
		f.WantRunsAfter(0, 75*time.Second, 121*time.Second, 195*time.Second)
	})
}

func TestTheLastTimeOfASingletonKeepsItsContextBehindRunNow(t *testing.T) {
	withFleet(t, func(f *fleet) {
		errs := make(chan error, 3)
		job, err := f.program("a").NewJob(f.atMinutesOneAndTwo(),
			gocron.NewTask(func(ctx context.Context) {
				time.Sleep(70 * time.Second)
				errs <- ctx.Err()
			}), gocron.WithName("job"), gocron.WithSingletonMode(gocron.LimitModeWait))
		f.Must(err)
		f.UntilMinute(1.5)
		f.Must(job.RunNow())
		f.UntilMinute(6)
		if len(errs) != cap(errs) {
			f.Fatalf("got %d runs, want %d", len(errs), cap(errs))
		}
		for range cap(errs) {
			f.Must(<-errs)
		}
	})
}

// remind adds a job whose task has the context of a request that is over.
func (p *program) remind(when gocron.JobDefinition) gocron.Job {
	request, end := context.WithCancel(p.Fleet.Context())
	defer end()
	job, err := p.NewJob(when, gocron.NewTask(p.work, request), gocron.WithName("job"))
	p.Fleet.Must(err)
	return job
}

func TestShutdownWarnsOfAOneTimeTickThatWasLeftToOthers(t *testing.T) {
	withFleet(t, func(f *fleet) {
		once, twice, removing := f.program("a"), f.program("b"), f.program("c")
		once.remind(f.oneTimeAt(time.Minute))
		twice.remind(f.atMinutesOneAndTwo())
		job := removing.remind(f.oneTimeAt(time.Minute))
		f.UntilMinute(1.01)
		f.Must(removing.RemoveJob(job.ID()))
		for _, p := range []*program{once, twice} {
			f.Must(p.Shutdown())
			p.wantWarning("let other replicas go first")
		}
		once.wantOnly("WARN", "let other replicas go first")
		twice.wantWarning("one-time job dropped")
		f.UntilMinute(2)
		removing.wantNoWarning()
	})
}

func TestShutdownWarnsOfAOneTimeSingletonThatWaitsForARun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.program("a").add(immediately(), 90*time.Second)
		p := f.program("b")
		p.add(f.atMinutesOneAndTwo(), 0, gocron.WithSingletonMode(gocron.LimitModeWait))
		f.UntilMinute(1.11)
		f.Must(p.Shutdown())
		p.wantWarning("while it waited for that run")
		f.UntilMinute(2)
	})
}

func TestAOneTimeTickThatStopJobsCancelsIsReported(t *testing.T) {
	t.Parallel()
	for name, add := range map[string]func(*program, gocron.JobDefinition){
		"before the claim": func(p *program, when gocron.JobDefinition) { p.remind(when) },
		"during the claim": func(p *program, when gocron.JobDefinition) { p.add(when, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				add(p, f.oneTimeAt(time.Minute))
				for _, node := range f.Nodes.Nodes() {
					node.Delay(40 * time.Millisecond)
				}
				f.SleepUntil(time.Minute + 10*time.Millisecond)
				f.Must(p.StopJobs())
				f.UntilMinute(1.1)
				p.Start()
				f.UntilMinute(4)
				f.WantReports("1 missed")
			})
		})
	}
}

// Each replica stops at another point of its claim, and ends the task's context only then.
func TestShutdownInAnOutageWarnsOnceOfAOneTimeTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		for i := range time.Duration(8) {
			p, due := f.program("a"), (i+1)*time.Minute
			process, exit := context.WithCancel(f.Context())
			_, err := p.NewJob(f.oneTimeAt(due), gocron.NewTask(p.work, process), gocron.WithName("job"))
			f.Must(err)
			f.SleepUntil(due - time.Second)
			for _, node := range f.Nodes.Nodes() {
				node.Cut(p.Client)
			}
			f.SleepUntil(due + 2*time.Second + i*330*time.Millisecond)
			exit()
			f.Must(p.Shutdown())
			lines := slices.DeleteFunc(p.log.Lines("WARN"), func(line string) bool {
				return !strings.Contains(line, "not run on this replica")
			})
			if len(lines) != 1 || strings.Contains(lines[0], "go first") {
				f.Errorf("got the warnings %q, want one about the claim", lines)
			}
		}
	})
}
