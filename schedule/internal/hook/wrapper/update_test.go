package wrapper_test

import (
	"errors"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestAQueuedRunNowSurvivesAnUpdate(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
		p.Job("import", immediately(), time.Minute, 2*time.Minute)
		job := p.addTask(emptyTask())
		f.UntilMinute(1)
		f.Must(job.RunNow())
		f.UntilMinute(1.5)
		p.add(lockertest.EveryHour(), 0, gocron.WithIdentifier(job.ID()))
		f.UntilMinute(3)
		f.WantRunsAfter(0, 2*time.Minute)
	})
}

func TestAJobThatIsAddedAgainDuringAClaimKeepsItsNextTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p, id := f.program("a"), uuid.New()
		p.add(lockertest.EveryMinute(), 0, gocron.WithIdentifier(id))
		for _, node := range f.Nodes.Nodes() {
			node.Delay(40 * time.Millisecond)
		}
		f.SleepUntil(2*time.Minute + 70*time.Millisecond) // during the commit
		f.Must(p.RemoveJob(id))
		time.Sleep(time.Microsecond)
		p.add(lockertest.EveryMinute(), 0, gocron.WithIdentifier(id))
		f.UntilMinute(4.5)
		f.WantRunsAfter(150*time.Second, 3*time.Minute, 4*time.Minute)
	})
}

func TestAWaitingRunNowOfAOneTimeSingletonSurvivesAnUpdate(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p, singleton := f.program("a"), gocron.WithSingletonMode(gocron.LimitModeWait)
		job := p.add(f.atMinutesOneAndTwo(), 20*time.Second, singleton)
		f.UntilMinute(1.1)
		f.Must(job.RunNow())
		f.UntilMinute(1.2)
		p.add(f.atMinutesOneAndTwo(), 0, singleton, gocron.WithIdentifier(job.ID()))
		f.UntilMinute(3)
		f.WantRunsAfter(0, time.Minute, 80*time.Second, 2*time.Minute)
	})
}

func TestAJobThatIsAddedAgainDuringAListenerKeepsItsNextTick(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		skip        error
		takes, want time.Duration
	}{
		"a short run":   {want: 6 * time.Minute},
		"a long run":    {takes: 69500 * time.Millisecond, want: 6*time.Minute + 10*time.Second},
		"a skipped run": {skip: errors.New("not today"), want: 6 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				listener := gocron.BeforeJobRunsSkipIfBeforeFuncErrors(func(uuid.UUID, string) error {
					time.Sleep(time.Second)
					return c.skip
				})
				job := p.addTask(gocron.NewTask(time.Sleep, c.takes), gocron.WithEventListeners(listener))
				f.UntilMinute(5.01)
				f.Must(p.RemoveJob(job.ID()))
				time.Sleep(time.Microsecond)
				p.add(lockertest.EveryMinute(), 0, gocron.WithIdentifier(job.ID()),
					gocron.WithSingletonMode(gocron.LimitModeWait))
				f.UntilMinute(7.5)
				f.WantRunsAfter(0, c.want, 7*time.Minute)
			})
		})
	}
}
