package wrapper_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

func TestNewJobAndUpdateRefuseAMisreadOrHugeInput(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		job := p.add(gocron.DurationJob(time.Minute), 0)
		for text, remedy := range map[string]string{
			"0/15 * * * ? *": "remove the year",
			"0 0 9 ? * 2":    "MON-FRI",
			"0 9, 18 * * *":  "9,18",
			"*/90 * * * *":   "@every 90m",
			"0 9 8-14 * TUE": "let the task check the other",
			"@every 0s":      "a longer interval",
			"@every 50ms":    "a longer interval",
			"@every 500ms":   "gocron.DurationJob",
			"@every 1.5s":    "gocron.DurationJob",

			strings.Repeat("1,", 2500) + "1 * * * *": "the limit is 4096",
		} {
			when := gocron.CronJob(text, true)
			_, err := p.NewJob(when, emptyTask(), gocron.WithName("other"))
			f.wantRemedy(err, remedy)
			_, err = p.Update(job.ID(), when, emptyTask(), gocron.WithName("job"))
			f.wantRemedy(err, remedy)
		}
		_, err := p.NewJob(gocron.DurationJob(time.Hour), emptyTask(),
			gocron.WithTags(make([]string, 20_000)...))
		f.wantRemedy(err, "the limit is 16384")
		f.UntilMinute(1.5)
		f.WantRunsAfter(0, time.Minute)
	})
}

func TestAComputedIntervalMayLoseAFractionOfASecond(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.program("a").add(gocron.CronJob("@every "+(time.Hour/7).String(), false), 0)
	})
}

func remindCustomer(context.Context, string) {}

func launch(context.Context) {}

func TestAfterStartAOneTimeJobThatAnotherCouldBeMistakenForNeedsAName(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		for _, task := range []gocron.Task{gocron.NewTask(remindCustomer, "anna"),
			gocron.NewTask(remindCustomer, f.Context(), "anna"), emptyTask(), gocron.NewTask(p.work)} {
			for _, when := range []gocron.JobDefinition{f.oneTimeAt(time.Hour), f.atMinutesOneAndTwo(),
				f.oneTimeAt(24*time.Hour - 1), f.oneTimeAt(24*time.Hour - time.Millisecond)} {
				_, err := p.NewJob(when, task)
				f.wantRemedy(err, "gocron.WithName")
			}
		}
	})
}

func TestOtherOneTimeJobsNeedNoName(t *testing.T) {
	withFleet(t, func(f *fleet) {
		s, err := f.program("a").Locker.NewScheduler(gocron.WithLocation(time.UTC))
		f.Must(err)
		add := func(when gocron.JobDefinition, task gocron.Task, opts ...gocron.JobOption) {
			f.Helper()
			_, err := s.NewJob(when, task, opts...)
			f.Must(err)
		}
		reminder := gocron.NewTask(remindCustomer, "anna")
		add(f.oneTimeAt(time.Hour), reminder) // every replica adds it at its boot
		s.Start()
		add(f.oneTimeAt(time.Hour), gocron.NewTask(launch, f.Context()))
		add(f.oneTimeAt(time.Minute+1234567), reminder)
		add(immediately(), reminder)
		add(f.oneTimeAt(time.Hour), reminder, gocron.WithDisabledDistributedJobLocker(true))
		f.Must(s.Shutdown())
	})
}
