package wrapper_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/fleettest"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// night is the offset of the first tick of addNightly.
const night = 5 * time.Minute

// addNightly adds a job named "job" that is due at 00:05, and whose runs take a minute.
func (p *program) addNightly(opts ...gocron.JobOption) *program {
	p.Fleet.Helper()
	_, err := p.NewJob(gocron.CronJob("5 0 * * *", false), gocron.NewTask(p.work),
		append(opts, gocron.WithName("job"))...)
	p.Fleet.Must(err)
	return p
}

// downUntil lets a replica store the nightly job's schedule. No replica then runs until the offset.
func (f *fleet) downUntil(offset time.Duration, opts ...gocron.JobOption) {
	p := f.program("old").addNightly(opts...)
	f.UntilMinute(2)
	p.Stop()
	f.Must(p.Client.Close())
	f.SleepUntil(offset)
}

func TestAMissedTickIsCaughtUpOnceAndLogsOneLine(t *testing.T) {
	withFleet(t, func(f *fleet) {
		catchUp := schedule.CatchUpMissed(20 * time.Hour)
		f.downUntil(5*time.Hour, catchUp)
		var programs []*program
		for _, name := range lockertest.Names(3) {
			programs = append(programs, f.program(name).addNightly(catchUp))
		}
		time.Sleep(5 * time.Minute)
		f.WantRunsAfter(0, night)
		f.wantFate(schedule.FateSucceeded, "")
		f.WantReports()
		var log string
		for _, p := range programs {
			p.wantNoWarning()
			log += strings.Join(p.log.Lines("INFO"), "\n")
		}
		if strings.Count(log, "catching up a missed tick") != 1 || !strings.Contains(log, "late=4h55m") {
			f.Errorf("got the log\n%s\nwant one line about a tick that is 4h55m late", log)
		}
	})
}

func TestOnlyTheNewestMissedTickIsCaughtUpAndOnlyWithinItsTime(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		within, down time.Duration
		runs         []time.Duration
		reports      []string
	}{
		"just in time": {2 * time.Hour, 2 * time.Hour, []time.Duration{night}, nil},
		"too old":      {2 * time.Hour, 2*time.Hour + 6*time.Minute, nil, []string{"5 missed"}},
		"off":          {0, 10 * time.Minute, nil, []string{"5 missed"}},
		"two nights": {math.MaxInt64, day + time.Hour, []time.Duration{day + night},
			[]string{"5 missed"}},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.downUntil(c.down, schedule.CatchUpMissed(c.within))
				f.program("new").addNightly(schedule.CatchUpMissed(c.within))
				time.Sleep(4 * time.Minute)
				f.WantRunsAfter(0, c.runs...)
				f.WantReports(c.reports...)
			})
		})
	}
}

func TestCatchUpMissedDoesNotRepeatAnInterruptedRun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("old").addNightly(schedule.CatchUpMissed(time.Hour))
		f.UntilMinute(5.5)
		p.Stop()
		f.program("new").addNightly(schedule.CatchUpMissed(time.Hour))
		f.UntilMinute(10)
		f.WantRunsAfter(0, night)
		f.WantReports("5 lost")
	})
}

// The data that the nodes have loaded could be a snapshot from before a run of the tick.
func TestCatchUpMissedDoesNotTrustRestartedNodes(t *testing.T) {
	withFleet(t, func(f *fleet) {
		catchUp := schedule.CatchUpMissed(time.Hour)
		f.downUntil(10*time.Minute, catchUp)
		for _, node := range f.Nodes.Nodes() {
			node.Stop()
			node.Start()
		}
		f.program("new").addNightly(catchUp)
		f.UntilMinute(15)
		f.WantRunsAfter(0)
		f.WantReports("5 lost")
	})
}

func TestATickInARestartOfRedisIsReportedWithoutAdviceToRepeatIt(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.program("a").addNightly(schedule.CatchUpMissed(time.Hour))
		f.SleepUntil(night - time.Second)
		fleettest.RestartEmpty(f.Nodes, 3*time.Second)
		f.UntilMinute(10)
		f.WantRunsAfter(0)
		f.WantReports("5 lost")
		if text := f.Missed()[0].Err.Error(); strings.Contains(text, "idempotent") {
			f.Errorf("got %q, want no advice that only suits an idempotent job", text)
		}
	})
}

func TestCatchUpMissedReplacesTheHourOfRepeatUnfinished(t *testing.T) {
	withFleet(t, func(f *fleet) {
		opts := []gocron.JobOption{schedule.RepeatUnfinished(true), schedule.CatchUpMissed(6 * time.Hour)}
		f.downUntil(5*time.Hour, opts...)
		f.program("new").addNightly(opts...)
		time.Sleep(5 * time.Minute)
		f.WantRunsAfter(0, night)
	})
}

// The tick of 00:05 waits for a run that lasts until 00:41. A shorter catch-up would give it up.
func TestCatchUpMissedCostsNoTickThatWaits(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p, when := f.program("a"), gocron.CronJob("1,5 0 * * *", false)
		singleton := gocron.WithSingletonMode(gocron.LimitModeWait)
		_, err := p.NewJob(when, emptyTask(), gocron.WithName("job"), singleton,
			schedule.CatchUpMissed(10*time.Minute))
		f.wantRemedy(err, "at least 1h0m0s")
		p.add(when, 40*time.Minute, singleton, schedule.CatchUpMissed(time.Hour))
		f.UntilMinute(82)
		f.WantRunsAfter(0, time.Minute, 41*time.Minute)
	})
}

func TestCatchUpMissedIsRefusedWhereItCannotWork(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.lockerOptions = []schedule.LockerOption{schedule.WithGrace(5 * time.Minute)}
		p, named, hour := f.program("a"), gocron.WithName("job"), schedule.CatchUpMissed(time.Hour)
		for remedy, opts := range map[string][]gocron.JobOption{
			"gocron.WithName":  {hour},
			"WithLimitedRuns":  {hour, named, gocron.WithLimitedRuns(2)},
			"the start time":   {hour, named, gocron.WithStartAt(gocron.WithStartDateTime(f.At(time.Hour)))},
			"the stop time":    {hour, named, gocron.WithStopAt(gocron.WithStopDateTime(f.At(time.Hour)))},
			"WithDisabled":     {hour, gocron.WithDisabledDistributedJobLocker(true)},
			"Grace of 5m0s":    {schedule.CatchUpMissed(5 * time.Minute), named},
			"(-1h0m0s): must ": {schedule.CatchUpMissed(-time.Hour), named},
		} {
			_, err := p.NewJob(lockertest.EveryHour(), gocron.NewTask(p.work), opts...)
			f.wantRemedy(err, remedy)
		}
		_, err := p.Locker.NewScheduler(gocron.WithLocation(time.UTC), gocron.WithGlobalJobOptions(hour))
		f.wantRemedy(err, "pass it to NewJob")
	})
}

func TestPlainGocronAcceptsOnlyAZeroCatchUp(t *testing.T) {
	withFleet(t, func(f *fleet) {
		plain, err := gocron.NewScheduler()
		f.Must(err)
		defer func() { f.Must(plain.Shutdown()) }()
		_, err = plain.NewJob(lockertest.EveryHour(), emptyTask(), schedule.CatchUpMissed(0))
		f.Must(err)
		_, err = plain.NewJob(lockertest.EveryHour(), emptyTask(), schedule.CatchUpMissed(time.Hour))
		f.wantRemedy(err, "Locker.NewScheduler")
	})
}
