package wrapper_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/fleettest"
)

// blockedProgram returns a program whose only slot is in use from minute 7 until the given offset.
func (f *fleet) blockedProgram(until time.Duration) *program {
	p := f.program("blocked", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
	block := func(ctx context.Context) { clock.Sleep(ctx, time.Until(f.At(until))) }
	_, err := p.NewJob(f.oneTimeAt(7*time.Minute), gocron.NewTask(block),
		gocron.WithDisabledDistributedJobLocker(true))
	f.Must(err)
	return p
}

func TestTicksBehindABlockedQueueAreReported(t *testing.T) {
	t.Parallel()
	for name, when := range map[string]gocron.JobDefinition{
		"a crontab":   everyFiveMinutes(),
		"an interval": gocron.DurationJob(5 * time.Minute),
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				const free = 25*time.Minute - time.Second
				f.blockedProgram(free).add(when, 0)
				f.UntilMinute(22)
				f.WantReports("10 missed", "15 missed")
				f.UntilMinute(28)
				f.WantRunsAfter(5*time.Minute, free, 25*time.Minute)
				f.WantReports("10 missed", "15 missed")
			})
		})
	}
}

func TestABlockedReplicaReportsNoTickThatAnotherRuns(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.blockedProgram(22*time.Minute).add(everyFiveMinutes(), 0)
		f.program("free").add(everyFiveMinutes(), 0)
		f.UntilMinute(10.1)
		fleettest.RestartEmpty(f.Nodes, time.Second)
		f.UntilMinute(24)
		f.WantRunsAfter(5*time.Minute, 10*time.Minute, 15*time.Minute, 20*time.Minute)
		f.WantReports()
	})
}

func TestABlockedReplicaReportsNoTickOfAJobThatHasEnded(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.blockedProgram(time.Hour)
		ctx, cancel := context.WithTimeout(f.Context(), 8*time.Minute)
		defer cancel()
		p.Job("canceled", everyFiveMinutes(), time.Minute, 0, gocron.WithContext(ctx))
		p.Job("stopped", everyFiveMinutes(), time.Minute, 0,
			gocron.WithStopAt(gocron.WithStopDateTime(f.At(8*time.Minute))))
		p.add(gocron.CronJob("8 * * * *", false), 0) // it keeps a call in the queue
		f.UntilMinute(22)
		f.WantReports()
	})
}

func TestABlockedQueueCostsNoCatchUpRun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.blockedProgram(16 * time.Minute)
		_, err := p.NewJob(everyFiveMinutes(), gocron.NewTask(p.work), gocron.WithName("repeats"),
			schedule.RepeatUnfinished(true))
		f.Must(err)
		f.UntilMinute(19.5)
		f.WantRunsAfter(5*time.Minute, 15*time.Minute, 10*time.Minute)
		f.WantReports()
	})
}

// The nodes lose their data during the Grace of the second tick that waits.
func TestAQueuedTickIsReportedAfterALossOfData(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.lockerOptions = []schedule.LockerOption{schedule.WithGrace(2 * time.Minute)}
		f.blockedProgram(25*time.Minute).add(gocron.CronJob("10,20 * * * *", false), 0)
		f.UntilMinute(21)
		fleettest.RestartEmpty(f.Nodes, time.Second)
		f.UntilMinute(28)
		f.WantRunsAfter(0)
		f.WantReports("10 missed", "20 lost")
	})
}
