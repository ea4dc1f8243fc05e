package wrapper_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestAFailedRunIsLoggedButNotReported(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.addTask(gocron.NewTask(func() error { return errors.New("disk full") }))
		f.UntilMinute(7)
		p.wantOnly("ERROR", "disk full")
		f.WantReports()
	})
}

func TestOnlyASchedulerThatOutlivesItsClientWarns(t *testing.T) {
	withFleet(t, func(f *fleet) {
		stays, exits := f.program("stays"), f.program("exits")
		f.UntilMinute(0.99)
		for _, p := range []*program{stays, exits} {
			p.add(lockertest.EveryMinute(), 0)
			f.Must(p.Client.Close())
		}
		f.UntilMinute(1.01)
		exits.Stop()
		f.UntilMinute(4)
		stays.wantOnly("WARN", "the client is closed")
		exits.wantNoWarning()
	})
}

const contextEnded = "the job's context has ended"

func TestAJobWhoseContextEndsWithoutShutdownWarnsOnce(t *testing.T) {
	withFleet(t, func(f *fleet) {
		ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
		defer cancel()
		recurring, reminder, lateStart := f.program("a"), f.program("b"), f.program("c")
		global := f.program("d", gocron.WithGlobalJobOptions(gocron.WithContext(ctx)))
		recurring.add(lockertest.EveryHour(), 0, gocron.WithContext(ctx))
		global.add(lockertest.EveryHour(), 0)
		reminder.Job("reminder", f.oneTimeAt(time.Hour), time.Second, 0, gocron.WithContext(ctx))
		f.Must(lateStart.StopJobs())
		lateStart.add(lockertest.EveryHour(), 0, gocron.WithContext(canceled()))
		f.UntilMinute(5)
		lateStart.wantNoWarning()
		lateStart.Start()
		f.UntilMinute(15)
		for _, p := range []*program{recurring, global, reminder, lateStart} {
			p.wantOnly("WARN", contextEnded)
		}
	})
}

func TestAContextThatEndsInAnExitOrAReloadIsNoWarning(t *testing.T) {
	for name, then := range map[string]func(*program, gocron.Job){
		"Shutdown":  func(p *program, _ gocron.Job) { p.Stop() },
		"StopJobs":  func(p *program, _ gocron.Job) { p.Fleet.Must(p.StopJobs()) },
		"RemoveJob": func(p *program, j gocron.Job) { p.Fleet.Must(p.RemoveJob(j.ID())) },
		"NewJob":    func(p *program, _ gocron.Job) { p.add(lockertest.EveryHour(), 0) },
		"Update": func(p *program, j gocron.Job) {
			_, err := p.Update(j.ID(), lockertest.EveryHour(), emptyTask(), gocron.WithName("job"))
			p.Fleet.Must(err)
		},
		"NewScheduler": func(p *program, _ gocron.Job) {
			s, err := p.Locker.NewScheduler(gocron.WithLocation(time.UTC))
			p.Fleet.Must(err)
			p.Fleet.Cleanup(func() { _ = s.Shutdown() })
			_, err = s.NewJob(lockertest.EveryHour(), emptyTask(), gocron.WithName("job"))
			p.Fleet.Must(err)
			s.Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				p := f.program("a")
				job := p.add(lockertest.EveryHour(), 0, gocron.WithContext(ctx))
				p.Job("done", f.oneTimeAt(59*time.Second), time.Second, 0, gocron.WithContext(ctx))
				f.UntilMinute(3)
				then(p, job)
				f.UntilMinute(10)
				if strings.Contains(p.log.String(), contextEnded) {
					t.Errorf("got the log\n%s\nwant no warning of the context", p.log)
				}
			})
		})
	}
}

// The scheduler removes such a job as soon as its context ends, before the program can.
func TestAOneTimeJobThatIsCanceledAndThenRemovedIsNoWarning(t *testing.T) {
	for name, then := range map[string]func(*program, gocron.Job){
		"RemoveJob":    func(p *program, j gocron.Job) { _ = p.RemoveJob(j.ID()) },
		"RemoveByTags": func(p *program, _ gocron.Job) { p.RemoveByTags("other", "mail") },
	} {
		for _, pause := range []time.Duration{0, time.Second} {
			t.Run(fmt.Sprint(name, " after ", pause), func(t *testing.T) {
				withFleet(t, func(f *fleet) {
					ctx, cancel := context.WithCancel(context.Background())
					p := f.program("a")
					job := p.add(f.oneTimeAt(time.Minute), 0, gocron.WithContext(ctx), gocron.WithTags("mail"))
					cancel()
					time.Sleep(pause)
					then(p, job)
					f.UntilMinute(10)
					p.wantNoWarning()
				})
			})
		}
	}
}

// The new job has run and is gone by the time that the warning would be due.
func TestAOneTimeJobThatIsCanceledAndThenUpdatedIsNoWarning(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second} {
		t.Run(fmt.Sprint("after ", pause), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				ctx, cancel := context.WithCancel(context.Background())
				p := f.program("a")
				job := p.add(f.oneTimeAt(time.Hour), 0, gocron.WithContext(ctx))
				cancel()
				time.Sleep(pause)
				now := gocron.OneTimeJob(gocron.OneTimeJobStartImmediately())
				_, err := p.Update(job.ID(), now, emptyTask(), gocron.WithName("job"))
				f.Must(err)
				f.UntilMinute(10)
				p.wantNoWarning()
			})
		})
	}
}

func TestAHugeNameIsShortenedInErrorsAndInTheLog(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p, name := f.program("a"), strings.Repeat("x", 1<<20)
		_, refused := p.NewJob(lockertest.EveryHour(), emptyTask(), gocron.WithName(name))
		_, notRead := schedule.ReadHistory(f.Context(), p.Client, name)
		p.wantWarning("job refused")
		for i, text := range []any{refused, notRead, p.log} {
			if got := fmt.Sprint(text); len(got) > 4096 || !strings.Contains(got, "1048576 bytes") {
				t.Errorf("text %d has %d bytes, want a short one with the length: %.300s", i, len(got), got)
			}
		}
	})
}

// The advice must not name #, L or W, which gocron rejects.
func TestALikelyMistakeInAScheduleWarnsOnce(t *testing.T) {
	t.Parallel()
	cron := func(text string) gocron.JobDefinition { return gocron.CronJob(text, true) }
	nine := gocron.NewAtTimes(gocron.NewAtTime(9, 0, 0))
	for want, when := range map[string]gocron.JobDefinition{
		"60 times in a row":             cron("* */2 * * *"),
		"let the task check the other":  cron("0 9 13 * FRI"),
		`1,15 as the day of the month"`: cron("0 9 */14 * *"),
		"gocron.MonthlyJob with day -1": cron("0 9 31 * *"),
		"when the clocks go back":       cron("CRON_TZ=Europe/Berlin 0,30 2 * * *"),
		"choose day -1":                 gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(31), nine),
	} {
		t.Run(want, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				_, err := p.Update(p.add(when, 0).ID(), when, emptyTask(), gocron.WithName("job"))
				f.Must(err)
				p.wantOnly("WARN", want)
			})
		})
	}
}

func TestAnUpdateToAnotherMistakeWarnsAgain(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		job := p.add(gocron.CronJob("CRON_TZ=Local 0 9 * * MON-FRI", false), 0)
		p.wantNoWarning()
		for _, text := range []string{"* 9 * * *", "*/45 * * * *"} {
			_, err := p.Update(job.ID(), gocron.CronJob(text, false), emptyTask(), gocron.WithName("job"))
			f.Must(err)
			p.wantWarning(text)
		}
	})
}

func TestANameWithAStrayCharacterWarns(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		_, err := p.NewJob(lockertest.EveryHour(), emptyTask(), gocron.WithName("report "))
		f.Must(err)
		p.wantOnly("WARN", "ends with a space")
	})
}
