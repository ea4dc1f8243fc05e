package locker_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// fixedParis has the name of a zone with summer time, but keeps the offset of its winter.
var fixedParis = time.FixedZone("Europe/Paris", 3600)

// startIn starts a replica without jobs, whose scheduler has the given location.
func (f *fleet) startIn(location *time.Location) *lockertest.Replica {
	client := f.Client("a", 0)
	locker, err := schedule.NewLocker(client, schedule.WithMissed(f.OnMissed))
	f.Must(err)
	s, err := locker.NewScheduler(gocron.WithLocation(location))
	f.Must(err)
	s.Start()
	return &lockertest.Replica{Scheduler: s, Fleet: f.Fleet, Name: "a", Locker: locker, Client: client}
}

// lastWinterEvening is 22:30 in Paris, before the clocks went forward in 2000.
var lastWinterEvening = time.Date(2000, 3, 25, 22, 30, 0, 0, fixedParis)

// beforeSummerTime runs a test that begins at lastWinterEvening.
func beforeSummerTime(t *testing.T, test func(*fleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(lastWinterEvening))
		test(newFleet(t, 1))
	})
}

// The first four ticks are the same for the zone's name and for its offset. The job then runs at
// 04:00, and misses 04:10.
func TestScansReadAScheduleInTheZoneThatGocronUses(t *testing.T) {
	t.Parallel()
	const crontab = "0,10 23,0,4 * * *"
	const byName, byOffset = 270 * time.Minute, 330 * time.Minute // until 04:00
	startIn := func(zone *time.Location) []gocron.JobOption {
		start := time.Date(2000, 3, 25, 12, 0, 0, 0, zone)
		return []gocron.JobOption{gocron.WithStartAt(gocron.WithStartDateTimePast(start))}
	}
	for name, c := range map[string]struct {
		location *time.Location
		crontab  string
		options  []gocron.JobOption
		due      time.Duration
	}{
		"a fixed zone":        {fixedParis, crontab, nil, byName},
		"a wrong offset":      {time.FixedZone("Europe/Paris", 0), crontab, nil, byName},
		"a start time in UTC": {fixedParis, crontab, startIn(time.UTC), byName},
		"CRON_TZ=Local":       {fixedParis, "CRON_TZ=Local " + crontab, nil, byOffset},
		"only the start time": {time.FixedZone("Local", 3600), crontab, startIn(fixedParis), byOffset},
	} {
		t.Run(name, func(t *testing.T) {
			beforeSummerTime(t, func(f *fleet) {
				p := f.startIn(c.location)
				defer p.Stop()
				p.Job("job", gocron.CronJob(c.crontab, false), time.Minute, 0, c.options...)
				missed := c.due + 10*time.Minute
				f.CutBetween(missed.Minutes()-1, missed.Minutes()+1, p.Client)
				f.SleepUntil(6 * time.Hour)
				f.WantRunsAfter(2*time.Hour, c.due)
				f.WantReports(fmt.Sprint(missed.Minutes(), " missed"))
			})
		})
	}
}

// ownCron is a custom cron for "0,10 23,0,4 * * *". It follows the offset of its argument.
type ownCron struct{}

func (ownCron) IsValid(string, *time.Location, time.Time) error { return nil }

func (ownCron) Next(last time.Time) time.Time {
	next := last.Truncate(10 * time.Minute).Add(10 * time.Minute)
	for next.Minute() > 10 || !slices.Contains([]int{23, 0, 4}, next.Hour()) {
		next = next.Add(10 * time.Minute)
	}
	return next
}

func TestACustomCronInAFixedZoneGetsNoFalseReport(t *testing.T) {
	beforeSummerTime(t, func(f *fleet) {
		p := f.startIn(fixedParis)
		defer p.Stop()
		p.Job("job", gocron.CronJob("0,10 23,0,4 * * *", false), time.Minute, 0,
			gocron.WithCronImplementation(ownCron{}))
		f.SleepUntil(6 * time.Hour)
		f.WantRunsAfter(2*time.Hour, 330*time.Minute, 340*time.Minute)
		f.WantReports()
	})
}

func TestANewZoneOfTheSchedulerGetsNoFalseReport(t *testing.T) {
	beforeSummerTime(t, func(f *fleet) {
		deploy := func(zone *time.Location) *lockertest.Replica {
			p := f.startIn(zone)
			p.Job("job", gocron.CronJob("0 0 * * *", false), time.Minute, 0,
				gocron.WithStartAt(gocron.WithStartDateTimePast(f.At(-time.Hour).UTC())))
			return p
		}
		old := deploy(time.UTC)
		f.SleepUntil(3 * time.Hour)
		old.Stop()
		f.SleepUntil(25 * time.Hour) // after midnight in Paris, and before midnight in UTC
		defer deploy(fixedParis).Stop()
		f.SleepUntil(26 * time.Hour)
		f.WantRunsAfter(0, 150*time.Minute)
		f.WantReports()
	})
}

// In summer, the zone's name moves each tick an hour earlier than the offset has it. The job is
// down from 07:30 to 10:30 by the offset, and misses its ticks from 08:00.
func TestAJobInAFixedZoneKeepsItsReportsOverARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2000, 6, 1, 22, 30, 0, 0, fixedParis)))
		f := newFleet(t, 1)
		deploy := func() *lockertest.Replica {
			p := f.startIn(fixedParis)
			p.Job("job", gocron.CronJob("0 9-17 * * *", false), time.Minute, 0)
			return p
		}
		old := deploy()
		f.SleepUntil(33 * time.Hour)
		old.Stop()
		f.SleepUntil(36 * time.Hour)
		defer deploy().Stop()
		f.SleepUntil(36*time.Hour + 10*time.Minute)
		f.WantReports("2130 missed with 2 earlier")
	})
}
