package wrapper_test

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func (f *fleet) atMinutesOneAndTwo() gocron.JobDefinition {
	return gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(f.At(time.Minute), f.At(2*time.Minute)))
}

func TestALateStartReportsOnlyTheTimesThatAReplicaShouldHaveRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		stop  time.Duration
		local bool
		want  []string
	}{
		"a stop time before both times": {stop: 30 * time.Second},
		"a stop time between them":      {stop: 90 * time.Second, want: []string{"1 missed"}},
		"a job of every replica":        {stop: time.Hour, local: true},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				f.Must(p.StopJobs())
				p.add(f.atMinutesOneAndTwo(), 0, gocron.WithDisabledDistributedJobLocker(c.local),
					gocron.WithStopAt(gocron.WithStopDateTime(f.At(c.stop))))
				f.UntilMinute(3)
				p.Start()
				f.UntilMinute(6)
				f.WantReports(c.want...)
			})
		})
	}
}

func TestATimeAfterTheLastLimitedRunIsNotMissed(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.program("a").add(f.atMinutesOneAndTwo(), 3*time.Minute, gocron.WithLimitedRuns(1))
		f.UntilMinute(6)
		f.WantRunsAfter(0, time.Minute)
		f.WantReports()
	})
}

func TestRunNowDoesNotRunAFinishedJobAfterItsStopTime(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.UntilMinute(1)
		job := f.program("a").add(immediately(), 0,
			gocron.WithStopAt(gocron.WithStopDateTime(f.At(2*time.Minute))))
		f.UntilMinute(3)
		if job.RunNow() == nil {
			f.Errorf("RunNow got no error, want one for the stop time")
		}
		f.UntilMinute(4)
		f.WantRunsAfter(0, time.Minute)
	})
}

func TestAWaitingSingletonStartsNoRunAfterItsStopTime(t *testing.T) {
	t.Parallel()
	stops := map[string]time.Duration{"tick": 22 * time.Minute, "RunNow": 18 * time.Minute}
	for name, stop := range stops {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				job := f.program("a").add(gocron.CronJob("*/10 * * * *", false), 17*time.Minute,
					gocron.WithSingletonMode(gocron.LimitModeWait),
					gocron.WithStopAt(gocron.WithStopDateTime(f.At(stop))))
				f.UntilMinute(15)
				if name == "RunNow" {
					f.Must(job.RunNow())
				}
				f.UntilMinute(60)
				f.WantRunsAfter(0, 10*time.Minute)
				f.WantReports()
			})
		})
	}
}

func TestAnImmediateJobWaitsOnlyUntilItsStopTime(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		f.Cut(p.Client)
		p.add(immediately(), 0, gocron.WithStopAt(gocron.WithStopDateTime(f.At(2*time.Minute))))
		f.CutBetween(0, 3, p.Client)
		f.UntilMinute(5)
		f.WantRunsAfter(0)
		p.wantWarning("stop time")
		p.wantNothingLeft()
	})
}

func TestATickJustBeforeTheStopTimeRuns(t *testing.T) {
	withFleet(t, func(f *fleet) {
		for _, n := range f.Nodes.Nodes() {
			n.Delay(5 * time.Millisecond)
		}
		f.program("a").add(lockertest.EveryMinute(), 0,
			gocron.WithStopAt(gocron.WithStopDateTime(f.At(2*time.Minute+time.Millisecond))))
		f.UntilMinute(4)
		f.WantRunsAfter(0, time.Minute, 2*time.Minute)
	})
}

func TestAStoppedSchedulerReportsNoTickAfterTheStopTime(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		p.add(lockertest.EveryMinute(), 0,
			gocron.WithStopAt(gocron.WithStopDateTime(f.At(150*time.Second))))
		f.UntilMinute(2.2)
		f.Must(p.StopJobs())
		f.UntilMinute(6)
		f.WantRunsAfter(0, time.Minute, 2*time.Minute)
		f.WantReports()
	})
}
